using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Shell;

/// <summary>The shell's 'lease' command, which has the same subcommands and output as 'kvorum lease'.</summary>
internal static class ShellLeases
{
    public static async Task<int> RunAsync(KvorumClient client, string[] words, CancellationToken cancel)
    {
        const string Table = OutputFormat.Table;
        await (words switch
        {
            ["grant", var ttl] => LeaseCommand.GrantAsync(client, Seconds(ttl), Table, cancel),
            ["list"] => LeaseCommand.ListAsync(client, Table, cancel),
            ["show", var id] => LeaseCommand.ShowAsync(client, LeaseText.Parse("ID", id), Table, cancel),
            ["revoke", var id] => LeaseCommand.RevokeAsync(client, LeaseText.Parse("ID", id), Table, cancel),
            ["keep-alive", var id] =>
                LeaseCommand.RenewAsync(client, LeaseText.Parse("ID", id), Table, isOnce: true, cancel),
            _ => throw new UsageException("lease: expected grant TTL, list, show ID, revoke ID or keep-alive ID."),
        }).ConfigureAwait(false);
        return ExitCode.Done;
    }

    private static long Seconds(string text) =>
        OptionText.Read("TTL", text, _ => Amount.Seconds(text, 1, Kv.LeaseGrant.TtlSecondsMax));
}
