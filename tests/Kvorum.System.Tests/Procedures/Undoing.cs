using Kvorum.Client;

namespace Kvorum.SystemTests.Procedures;

/// <summary>Deletes the workload's collections and puts them back, from the archive if there is one.</summary>
internal static class Undoing
{
    public static async Task RunAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        await deployment.Workload.FillCollectionsAsync();
        await deployment.Workload.PauseAsync(async () =>
        {
            var revision = await DeleteCollectionsAsync(deployment);
            if (deployment.Setup.HasArchive)
            {
                deployment.Workload.AllowReload();
                await deployment.KvorumAsync("compact", $"{await ArchiveCheck.MarkAsync(deployment)}");
            }

            await deployment.KvorumAsync(Command(deployment, OrderedItems.Prefix, $"{revision}"));
        });
    }

    /// <returns>The last revision before the accident.</returns>
    public static async Task<long> DeleteCollectionsAsync(Deployment deployment)
    {
        await (deployment.Setup.HasArchive ? ArchiveCheck.MarkAsync(deployment) : Task.CompletedTask);
        using var root = deployment.Credentials.Connect(Credentials.Root, deployment.Endpoints.Split(','));
        var deletion = new Transaction().Then(Step.Delete(KeyRange.Prefix(OrderedItems.Prefix)));
        return (await root.CommitAsync(deletion)).Revision - 1;
    }

    public static string[] Command(Deployment deployment, string prefix, string to) =>
    [
        "undo", "--prefix", prefix, "--to", to, "--yes", $"--plan={deployment.At("undo.plan")}",
        .. deployment.Setup.HasArchive ? ArchiveCheck.Flags(deployment) : [],
    ];
}
