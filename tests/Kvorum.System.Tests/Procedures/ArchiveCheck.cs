using Kvorum.Commands.Archive;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.SystemTests.Archive;

namespace Kvorum.SystemTests.Procedures;

/// <summary>The encrypted archive of a deployment, which must be complete after every procedure.</summary>
internal static class ArchiveCheck
{
    public static string[] Flags(Deployment deployment)
    {
        var key = deployment.At("archive.key");
        if (!File.Exists(key))
        {
            File.WriteAllText(key, new string('5', 64));
        }

        return [$"--archive={deployment.At("archive")}", $"--archive-key-file={key}"];
    }

    /// <summary>Writes a key, and waits until the archive has it.</summary>
    public static async Task<long> MarkAsync(Deployment deployment)
    {
        using var root = deployment.Credentials.Connect(Credentials.Root, deployment.Endpoints.Split(','));
        using var archive = Open(deployment, timeline: null);
        await archive.ReachesAsync(1); // What precedes the first full backup cannot be restored.
        var revision = 0L;
        await Deployment.RetryAsync("a write", async () => revision = await root.PutAsync("archived", "yes"));
        await archive.ReachesAsync(revision);
        return revision;
    }

    /// <summary>Earlier timelines may have ended before their first full backup.</summary>
    public static async Task VerifyAsync(Deployment deployment)
    {
        if (deployment.Running.All(member => member.HasArchive))
        {
            await MarkAsync(deployment);
            await deployment.StopAllAsync();
            using var all = Open(deployment, timeline: null);
            using var newest = Open(deployment, Timeline.All(all.Store, default)[^1].Name);
            newest.Verify();
        }
    }

    private static ArchiveSource Open(Deployment deployment, string? timeline) =>
        ArchiveSource.Open(deployment.At("archive"), deployment.At("archive.key"), timeline);
}
