using System.Text.RegularExpressions;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>The manual's commands in a member's container, as under 'kubectl exec'.</summary>
[Collection(nameof(ControlPlane))]
[Trait("Turn", "chart")]
[Trait("Campaign", "sample")]
public sealed partial class ExecTests(ControlPlane plane)
{
    /// <summary>The drill reads keys that its restores, which do not run here, bring back.</summary>
    private const int NotFound = 3;

    /// <summary>Their commands start nodes, or need etcd, a lab, an application or further machines.</summary>
    private static readonly string[] OtherPages =
        ["coming-from", "discovery", "lab", "migrate", "operations", "verify"];

    [Fact]
    public Task The_commands_of_the_guides_work_in_a_secure_pod() => Release.RunAsync(plane, async release =>
    {
        using TestCertificates clients = new("Client CA"), peers = new("Peer CA");
        await release.SecureAsync(clients, peers);
        await release.CreateClaimAsync("archive");
        await release.InstallAsync(
            "--set=replicaCount=1,tls.client.existingSecret=clients,tls.peer.existingSecret=peers",
            "--set=auth.existingSecret=root,backup.enabled=true,settings.archive=/mnt/archive",
            "--set=extraVolumes[0].name=archive,extraVolumes[0].persistentVolumeClaim.claimName=archive",
            "--set=extraVolumeMounts[0].name=archive,extraVolumeMounts[0].mountPath=/mnt/archive");
        await release.UntilVotingAsync([0]);
        await release.UntilAsync("both kinds of backup", async () => (await RunAsync(
            "ln -sfn /mnt/archive archive && ln -sfn /var/backups/kvorum backups && ls backups/*.db "
            + "&& kvorum backup list archive")).Code == 0);
        Assert.Equal(1, (await RunAsync("touch /var/lib/file")).Code);
        Assert.Equal((0, ""), await RunAsync("kvorum config > settings 2>&1 && ! grep Warning settings"));

        var lines = Commands().DistinctBy(line => line.Split('#')[0].Trim()).ToArray();
        List<string> failures = [];
        foreach (var line in lines)
        {
            var (code, output) = await RunAsync(WithoutPrompts(line));
            var isMissingKey = code == NotFound && line.StartsWith("kvorum get ", StringComparison.Ordinal);
            if (line.Contains("# fails", StringComparison.Ordinal) ? code != 1 : code != 0 && !isMissingKey)
            {
                failures.Add($"{line}: exit code {code}: {output}");
            }
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
        Assert.All(
            ["status", "snapshot save", "backup verify", "undo", "user add"],
            command => Assert.Contains(lines, line => line.StartsWith($"kvorum {command}", StringComparison.Ordinal)));

        Task<(int Code, string Output)> RunAsync(string line) =>
            release[0].Container.ExecAsync(["env", "KVORUM_NEW_PASSWORD=secret", "bash", "-o", "pipefail", "-c", line]);
    });

    /// <summary>The cluster is also younger than ten minutes, and lacks the audited key and its logs.</summary>
    private static string WithoutPrompts(string line) =>
        line.Replace("'10m ago'", "2 --yes").Replace("--user alice", "--user alice --password-file <(echo secret)")
            .Replace("kvorum history limit", "touch n{1,2,3}.log && kvorum put limit 1 && kvorum history limit");

    /// <summary>The concepts come first, because that page counts revisions from the start.</summary>
    private static IEnumerable<string> Commands() =>
        from page in Directory.GetFiles(Repository.At("docs/guide"), "*.md")
        let name = Path.GetFileNameWithoutExtension(page)
        where !OtherPages.Contains(name)
        orderby name != "concepts", name
        from Match block in Blocks().Matches(File.ReadAllText(page).Replace("\\\n", ""))
        from Match line in Command().Matches(block.Value)
        where !ForAnotherNode().IsMatch(line.Value)
        select line.Groups[1].Value;

    [GeneratedRegex(@"^```(sh|console)\n.*?^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Blocks();

    [GeneratedRegex(@"^(?:\$ |kubectl exec .*? -- )?(kvorum .*)$", RegexOptions.Multiline)]
    private static partial Regex Command();

    [GeneratedRegex("kvorum (serve|up|lab) |kvorum up$|--config-file|--initial-cluster|--endpoints|s3://| salvage ")]
    private static partial Regex ForAnotherNode();
}
