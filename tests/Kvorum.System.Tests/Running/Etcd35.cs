namespace Kvorum.SystemTests.Running;

/// <summary>The programs of etcd 3.5, in the folder that KVORUM_TEST_ETCD35 names. Those on the PATH are 3.4.</summary>
public static class Etcd35
{
    /// <summary>Skips the test, with the reason, where the variable is not set.</summary>
    public static string Require(string program)
    {
        var folder = Environment.GetEnvironmentVariable("KVORUM_TEST_ETCD35") ?? "";
        Assert.SkipWhen(folder.Length == 0, "KVORUM_TEST_ETCD35 does not name a folder with the programs of etcd 3.5.");
        return Path.Combine(folder, program);
    }
}
