namespace Kvorum.SystemTests.Running;

/// <summary>Programs on the PATH that tests depend on.</summary>
internal static class Tool
{
    /// <summary>Skips the test where <paramref name="program"/> is missing.</summary>
    public static void Require(string program, string source) => Assert.SkipUnless(
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Any(folder => File.Exists(Path.Combine(folder, program))),
        $"{program} is not installed ({source}).");

    /// <summary>The path of etcd, etcdctl or etcdutl 3.5, which eng/tools.sh unpacks; or skips the test.</summary>
    public static string OfEtcd35(string program)
    {
        var folder = Environment.GetEnvironmentVariable("KVORUM_TEST_ETCD35");
        Assert.SkipWhen(folder is null, "KVORUM_TEST_ETCD35 does not name a folder with the programs of etcd 3.5.");
        return Path.Combine(folder, program);
    }
}
