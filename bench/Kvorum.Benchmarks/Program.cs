using BenchmarkDotNet.Columns;
using BenchmarkDotNet.Configs;
using BenchmarkDotNet.Diagnosers;
using BenchmarkDotNet.Exporters;
using BenchmarkDotNet.Jobs;
using BenchmarkDotNet.Loggers;
using BenchmarkDotNet.Running;
using BenchmarkDotNet.Toolchains.InProcess.Emit;
using Kvorum.Benchmarks;
using Kvorum.Workloads;

var scenarios = new Dictionary<string, Func<Arguments, Task<int>>>
{
    ["append"] = _ => Task.FromResult(AppendScenario.Run()),
    ["archive"] = arguments => Task.FromResult(ArchiveScenario.Run(arguments)),
    ["auth"] = AuthScenario.RunAsync,
    ["bucket"] = BucketScenario.RunAsync,
    ["compare-dotnext"] = DotNextComparison.RunAsync,
    ["compare-etcd"] = EtcdComparison.RunAsync,
    ["discovery"] = DiscoveryScenario.RunAsync,
    ["engines"] = arguments => Task.FromResult(EnginesScenario.Run(arguments)),
    ["history-compaction"] = HistorySpaceScenario.RunCompactionAsync,
    ["history-cost"] = HistoryCostScenario.RunAsync,
    ["history-limit"] = HistorySpaceScenario.RunLimitAsync,
    ["history-soak"] = HistorySoakScenario.RunAsync,
    ["idle-clients"] = IdleClientsScenario.RunAsync,
    ["kubernetes"] = KubernetesScenario.RunAsync,
    ["large-store"] = LargeStoreScenario.RunAsync,
    ["leases"] = LeasesScenario.RunAsync,
    ["lists"] = ListComparison.RunAsync,
    ["locks"] = LocksScenario.RunAsync,
    ["migrate"] = MigrateScenario.RunAsync,
    ["mirror"] = MirrorScenario.RunAsync,
    ["one-node"] = arguments => PodsScenario.RunAsync(arguments, isCluster: false),
    ["orleans"] = OrleansScenario.RunAsync,
    ["placement"] = PlacementScenario.RunAsync,
    ["queue"] = QueueScenario.RunAsync,
    ["quota-rates"] = QuotaRatesScenario.RunAsync,
    ["silent-node"] = SilentNodeScenario.RunAsync,
    ["steady-use"] = SteadyUseScenario.RunAsync,
    ["summary"] = SummaryScenario.RunAsync,
    ["tenant-flood"] = TenantFlood.RunAsync,
    ["tenants"] = TenantsScenario.RunAsync,
    ["thin-links"] = ThinLinksScenario.RunAsync,
    ["three-nodes"] = arguments => PodsScenario.RunAsync(arguments, isCluster: true),
    ["tracing"] = TracingScenario.RunAsync,
    ["transfer"] = TransferScenario.RunAsync,
    ["updates"] = UpdatesScenario.RunAsync,
    ["used-store"] = UsedStoreScenario.RunAsync,
    [WorkloadProgram.Command] = arguments => WorkloadProgram.RunAsync(arguments.Values),
    ["workloads"] = WorkloadsScenario.RunAsync,
};
if (args is [not ['-', ..] and var name, .. var rest])
{
    try
    {
        return scenarios.TryGetValue(name, out var run) ? await run(new Arguments(rest)) : throw new UsageException(
            $"Expected one of {string.Join(", ", scenarios.Keys)}, or options of BenchmarkDotNet, found '{name}'.");
    }
    catch (UsageException error)
    {
        Console.Error.WriteLine(error.Message);
        return 2;
    }
}

// In this process: the usual second build would not be the one the repository's settings describe.
var job = Job.ShortRun.WithToolchain(InProcessEmitToolchain.Instance);
var config = ManualConfig.CreateEmpty()
    .AddJob(job)
    .AddLogger(ConsoleLogger.Default)
    .AddColumnProvider(DefaultColumnProviders.Instance)
    .AddDiagnoser(MemoryDiagnoser.Default)
    .AddExporter(MarkdownExporter.GitHub);
BenchmarkSwitcher.FromAssembly(typeof(Arguments).Assembly).Run(args, config);
return 0;
