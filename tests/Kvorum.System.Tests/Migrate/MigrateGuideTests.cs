using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using Kvorum.SystemTests.Kubernetes;

namespace Kvorum.SystemTests.Migrate;

/// <summary>Runs the guide's commands, one block at a time, under a real API server.</summary>
[Trait("Campaign", "long")]
public sealed class MigrateGuideTests
{
    private const int ObjectsPerStage = 100;

    [Fact]
    public async Task An_api_server_moves_from_etcd_and_back_and_kubectl_sees_every_change()
    {
        ApiServer.Require();
        EtcdCtl.Require();
        using var etcd = await EtcdProcess.StartAsync();
        await Cluster.RunAsync(3, async cluster =>
        {
            var gateway = $"127.0.0.1:{FreePorts.Block(1)}";
            using var guide = new Guide(etcd, cluster, gateway);
            using var server = new ApiServer();
            await guide.RunAsync("Prepare");

            // Without the watch cache, kubectl's watch of Secrets is a watch of the store itself.
            await server.StartAsync([$"http://{gateway}"], "--watch-cache-sizes=secrets#0");
            string[] kinds = ["configmaps", "secrets"];
            var objects = Array.ConvertAll(kinds, kind => new ApiObjects(server, kind));
            var count = 0;
            await CreateAsync();
            using KvorumProcess cached = Watch(server, kinds[0]), direct = Watch(server, kinds[1]);
            await Task.WhenAll(cached.WritesAsync("ADDED", count), direct.WritesAsync("ADDED", count));

            await Task.WhenAll(guide.RunAsync("Copy"), CreateAsync());
            await Task.WhenAll(guide.RunAsync("Cut over"), CreateAsync());
            await etcd.Process.WaitForExitAsync(Wait.Usual);
            await CreateAsync();
            var first = ApiObjects.NameOf(0);
            foreach (var (kind, watch) in objects.Zip([cached, direct]))
            {
                var (status, _) = await server.SendAsync(HttpMethod.Delete, $"{kind.Path}/{first}");
                Assert.Equal(HttpStatusCode.OK, status);
                await watch.WritesAsync("DELETED");
                Assert.Equal(
                    [.. Enumerable.Range(0, count).Select(i => $"ADDED {ApiObjects.NameOf(i)}"), $"DELETED {first}"],
                    watch.Output.Split('\n').Order(StringComparer.Ordinal));
            }

            server.Stop();
            await guide.RunAsync("Going back");
            using var restored = await EtcdProcess.StartAsync($"--data-dir={guide.Directory.At("back.etcd")}");
            await server.StartAsync([restored.ClientUrl]);
            Assert.Equal(count - 1, (await objects[1].NamesFromAsync(await objects[1].PageAsync(""))).Count);

            Task CreateAsync()
            {
                count += ObjectsPerStage;
                return Task.WhenAll(objects.Select(kind => kind.CreateAsync(count - ObjectsPerStage, ObjectsPerStage)));
            }
        });
    }

    private static KvorumProcess Watch(ApiServer server, string kind) => server.StartKubectl(
        "get", kind, "--watch", "--output-watch-events", """--output=jsonpath={.type} {.object.metadata.name}{"\n"}""");

    /// <summary>One shell, which runs the commands of a section when a file of its name appears.</summary>
    private sealed class Guide : IDisposable
    {
        private readonly KvorumProcess _shell;

        public Guide(EtcdProcess etcd, Cluster cluster, string gateway)
        {
            var page = File.ReadAllText(Repository.At("docs/guide/migrate.md"));
            var steps = Regex.Matches(page, "(?s)\n## ([^\n]*)(?:(?!\n## ).)*?```sh\n(.*?)```").Select(match =>
                $"until [ -e '{match.Groups[1]}' ]; do sleep 0.05; done\n{match.Groups[2]}"
                + $"[ $? = 0 ] || exit 1; echo 'done: {match.Groups[1]}'\n");
            _shell = KvorumProcess.Start(
                "bash", ["-ec", $"cd \"$0\"; trap 'kill $(jobs -p) || :' EXIT\n{string.Concat(steps)}", Directory.Path],
                new Dictionary<string, string>
                {
                    ["PATH"] = $"{AppContext.BaseDirectory}:{Environment.GetEnvironmentVariable("PATH")}",
                    ["ETCD"] = etcd.ClientUrl,
                    ["STOP_ETCD"] = $"kill -KILL {etcd.Process.Pid}",
                    ["KVORUM"] = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl)),
                    ["GATEWAY"] = gateway,
                });
        }

        public TemporaryDirectory Directory { get; } = new();

        public async Task RunAsync(string section)
        {
            await File.WriteAllTextAsync(Directory.At(section), "");
            await Wait.UntilAsync(section, ApiServer.Patience, () =>
            {
                Assert.False(_shell is { HasExited: true, ExitCode: not 0 }, _shell.Errors);
                return _shell.Output.Contains($"done: {section}", StringComparison.Ordinal);
            });
        }

        public void Dispose()
        {
            if (!_shell.HasExited)
            {
                using var tree = Process.GetProcessById(_shell.Pid);
                tree.Kill(entireProcessTree: true);
            }

            _shell.Dispose();
            Directory.Dispose();
        }
    }
}
