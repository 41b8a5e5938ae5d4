using Kvorum.Commands.Client;

namespace Kvorum.SystemTests;

public sealed class RunningClusterTests
{
    [Fact]
    public async Task The_cluster_of_another_user_is_not_found_even_by_root()
    {
        using var directory = new TemporaryDirectory();
        using var held = await RunningCluster.TryLockAsync(directory.Path);
        var file = directory.At("up.json");
        File.WriteAllText(file, """{"pid": 1, "endpoints": "http://127.0.0.1:7", "ca_file": null}""");
        Assert.Equal("http://127.0.0.1:7", RunningCluster.In(directory.Path)?.Endpoints);

        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Giving a file to another user needs root.");
        using var chown = KvorumProcess.Start("chown", ["65534", file], new Dictionary<string, string>());
        Assert.Equal(0, await chown.WaitForExitAsync(Wait.Usual));

        Assert.Null(RunningCluster.In(directory.Path));
    }
}
