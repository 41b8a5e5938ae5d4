using System.Globalization;

namespace Kvorum.Fuzz;

/// <summary>
/// No bytes from outside do harm: each reader takes them, or refuses them in the way it promises, with memory in
/// proportion to their length. 250,000 inputs in all; KVORUM_FUZZ_SEED gives others, KVORUM_FUZZ_INPUTS more for each
/// reader.
/// </summary>
public sealed class FuzzTests
{
    private const int InputsPerTarget = 25_000;

    private static readonly SortedList<string, Func<FuzzTarget>> Targets = new(StringComparer.Ordinal)
    {
        ["archive-files"] = () => new ArchiveFileTarget(),
        ["archive-moments"] = () => new MomentTarget(),
        ["command-transactions"] = () => new CommandTransactionTarget(),
        ["etcd-json"] = () => new EtcdJsonTarget(),
        ["etcd-requests"] = () => new EtcdRequestTarget(),
        ["etcd-restored-log"] = () => new RestoredLogTarget(),
        ["grpc-frames"] = () => new GrpcFrameTarget(),
        ["log-commands"] = () => new CommandTarget(),
        ["log-entries"] = () => new EntryTarget(),
        ["peer-hellos"] = () => new PeerHelloTarget(),
        ["peer-messages"] = () => new PeerMessageTarget(),
        ["redis-values"] = () => new RespTarget(),
        ["rest-transactions"] = () => new RestTransactionTarget(),
        ["service-entries"] = () => new ServiceEntryTarget(),
        ["snapshot-blocks"] = () => new CompressedBodyTarget(),
        ["state-snapshots"] = () => new StateSnapshotTarget(),
    };

    public static TheoryData<string> Names => [.. Targets.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void No_bytes_do_harm(string name)
    {
        var seed = Setting("KVORUM_FUZZ_SEED", 1);
        var run = new FuzzRun(name, Targets[name]());
        var read = run.Run((int)(seed & int.MaxValue), (int)Setting("KVORUM_FUZZ_INPUTS", InputsPerTarget));

        TestContext.Current.TestOutputHelper?.WriteLine(
            $"{name}: {read} inputs from seed {seed}, {run.Found.Count} different outcomes");
        if (Environment.GetEnvironmentVariable("KVORUM_REWRITE") == "1")
        {
            Corpus.Save(name, run.Found);
        }
    }

    private static long Setting(string variable, long otherwise) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text
            ? long.Parse(text, CultureInfo.InvariantCulture)
            : otherwise;
}
