using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>'kvorum member prune': removes those of the named nodes that are members, one at a time.</summary>
internal static class PruneCommand
{
    /// <summary>The time limit for each member's removal.</summary>
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);

    public static Command Create()
    {
        var names = new Argument<string[]>("NAME")
        {
            Description = "The members to remove; other names are reported and skipped.",
            Arity = ArgumentArity.OneOrMore,
        };
        var dryRun = new Option<bool>("--dry-run")
        {
            Description = "Only print which members would be removed.",
        };
        var command = new Command("prune", "Remove several members, one at a time. Safe to repeat.") { names, dryRun };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var calls = new MemberCalls(cluster);
            string[] unwanted =
                [.. parsed.GetRequiredValue(names).Select(name => OptionText.Read(names.Name, name, SettingText.Name))];
            var (report, _) = await calls.ListAsync(cancel).ConfigureAwait(false);
            var removed = Plan(report, unwanted);
            var isDryRun = parsed.GetValue(dryRun);

            // Skip names that are not members, without failing. A repeated run of the command, or the Helm chart, may
            // name nodes that have already been removed.
            string[] skipped = [.. unwanted.Except(removed)];
            if (skipped.Length > 0)
            {
                Console.Error.WriteLine($"Skipping names that are not members: {ListOf(skipped)}.");
            }

            for (var done = 0; !isDryRun && done < removed.Length; done++)
            {
                report = await RemoveAsync(calls, removed, done, cancel).ConfigureAwait(false);
            }

            // If a membership change is still in progress, wait for it. An earlier run of this command may have started
            // the last removal and then been interrupted.
            if (!isDryRun && report.ChangeInProgress)
            {
                await new MemberWait(calls, WaitLimit).ForRemovalAsync(unwanted[^1], cancel).ConfigureAwait(false);
            }

            OutputFormat.PrintDone(
                parsed.Format(),
                $"{(isDryRun ? "Would remove" : "Removed")} {ListOf(removed)}. Now: {ChangeText.Voters(report)}.",
                new() { [isDryRun ? "would_remove" : "removed"] = removed.ToJson(), ["skipped"] = skipped.ToJson() });
            return ExitCode.Done;
        });
    }

    /// <summary>
    /// Orders the removals: failed members first, the leader last. Throws if the remaining voters would have no quorum.
    /// Checking only that final membership is enough, because once the failed members are gone, each removal can only
    /// reduce the number of failures that the cluster tolerates.
    /// </summary>
    private static string[] Plan(MembersReport report, string[] unwanted)
    {
        var members = report.Members.ToLookup(member => unwanted.Contains(member.Name));
        MemberReport[] voters = [.. members[false].Where(member => member.Kind == "voter")];
        string[] failed = [.. voters.Where(member => !IsHealthy(member)).Select(member => member.Name)];
        var now = $"Now: {ChangeText.Voters(report)}.";
        if (voters is [])
        {
            throw new CommandFailedException(
                ExitCode.Failed, $"No voter would remain, so no member was removed. {now}");
        }

        if (members[true].Any(member => member.Kind == "voter") && 2 * failed.Length >= voters.Length)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"The remaining voters have no quorum without {ListOf(failed)}, so no member was removed. Restart, "
                + $"replace or remove the failed members first. {now}");
        }

        return [.. members[true].OrderBy(member => (member.IsLeader, IsHealthy(member))).Select(member => member.Name)];
    }

    private static bool IsHealthy(MemberReport member) => member.IsConnected && member.MayVote;

    private static async Task<MembersReport> RemoveAsync(
        MemberCalls calls, string[] plan, int done, CancellationToken cancel)
    {
        var name = plan[done];
        var isAccepted = false;
        try
        {
            await calls.ChangeAsync(HttpMethod.Delete, MemberCalls.PathOf(name), isDryRun: false, null, cancel)
                .ConfigureAwait(false);
            isAccepted = true;
            return MembershipParser.Parse(
                await new MemberWait(calls, WaitLimit).ForRemovalAsync(name, cancel).ConfigureAwait(false));
        }
        catch (CommandFailedException e)
        {
            throw new CommandFailedException(e.Code, Progress() + e.Message, e.Causes);
        }
        catch (KvorumClientException e)
        {
            throw new CommandFailedException(ExitCode.Of(e), Progress() + ErrorText.Of(e));
        }

        string Progress() => $"Removed {ListOf(plan[..done])}, and stopped at {name}"
            + $"{(isAccepted ? ", whose removal was accepted" : "")}. It is safe to repeat.{Environment.NewLine}";
    }

    private static string ListOf(string[] names) => names is [] ? "no member" : string.Join(", ", names);
}
