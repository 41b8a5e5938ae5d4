using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Auth;

/// <summary>'kvorum user delete': deletes a user, and reports or revokes the leases that outlive it.</summary>
internal static class UserDeletion
{
    private const int ShownMax = 20;
    private const int BatchMax = 10_000;
    private const int RevokingMax = 64;

    public static Command Create()
    {
        var revoke = new Option<bool>("--revoke-leases")
        {
            Description = "Also revoke the user's leases, which deletes their keys. Works for a deleted user too.",
        };
        return new Command("delete", "Delete a user, and list the leases that it still holds.")
        {
            AuthVerb.User(), revoke,
        }.WithClient((parsed, cluster, cancel) =>
            parsed.GetValue(revoke) ? RevokeAsync(parsed, cluster, cancel) : ReportAsync(parsed, cluster, cancel));
    }

    private static async Task<int> ReportAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        await DeleteAsync(cluster, parsed.User(), cancel).ConfigureAwait(false);
        var result = new JsonObject { ["ok"] = true };
        var note = "";
        try
        {
            var (count, ids) = await cluster.Quotas.ListLeasesAsync(parsed.User(), ShownMax, cancel)
                .ConfigureAwait(false);
            if (count > 0)
            {
                result["lease_count"] = count;
                result["leases"] = ids.Select(LeaseText.Of).ToJson();
                note = $"The user still holds {Leases(count)}: {string.Join(", ", ids.Select(LeaseText.Of))}"
                    + $"{(count > ids.Length ? $" and {count - ids.Length} more" : "")}.{Environment.NewLine}"
                    + "Repeat the command with --revoke-leases to revoke them and delete their keys.";
            }
        }
        catch (KvorumRefusedException e) when (e.Reason is "Unimplemented" or "FailedPrecondition")
        {
            // There is nothing to report: etcd, and Kvorum before cluster version 6, do not record a lease's owner.
        }
        catch (KvorumClientException e)
        {
            note = $"The user was deleted, but its leases could not be listed: {ByteText.Shown(e.Message)}";
        }

        AuthVerb.Print(parsed, ["OK"], result);
        if (note.Length > 0)
        {
            Console.Error.WriteLine(note);
        }

        return ExitCode.Done;
    }

    private static async Task<int> RevokeAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var user = parsed.User();
        var exists = (await cluster.Auth.ListUsersAsync(cancel).ConfigureAwait(false)).Contains(user);

        // List the user's leases first. On a cluster that does not track who owns a lease, the command then fails
        // before it has deleted anything.
        var (held, _) = await cluster.Quotas.ListLeasesAsync(user, limit: 1, cancel).ConfigureAwait(false);
        if (exists || held == 0)
        {
            // If the user does not exist and has left no leases, this call reports the cluster's usual error for an
            // unknown user.
            await DeleteAsync(cluster, user, cancel).ConfigureAwait(false);
        }

        try
        {
            var count = await RevokeAllAsync(cluster, user, cancel).ConfigureAwait(false);
            return AuthVerb.Print(
                parsed, [$"OK, revoked {Leases(count)}"], new JsonObject { ["ok"] = true, ["revoked_leases"] = count });
        }
        catch (KvorumClientException)
        {
            Console.Error.WriteLine(
                "The user was deleted, but may still hold leases. Repeat the command as a user with the role root.");
            throw;
        }
    }

    /// <summary>Deletes the user. Adds an explanation to etcd's unclear error for deleting root.</summary>
    private static async Task DeleteAsync(KvorumClient cluster, string user, CancellationToken cancel)
    {
        try
        {
            await cluster.Auth.DeleteUserAsync(user, cancel).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e)
            when (user == AuthClient.Root && e.Reason is "InvalidArgument" && !e.IsAccessError)
        {
            throw new CommandFailedException(
                ExitCode.Failed, $"{ErrorText.Of(e)} The user root cannot be deleted while authentication is on.");
        }
    }

    private static async Task<long> RevokeAllAsync(KvorumClient cluster, string user, CancellationToken cancel)
    {
        var revoked = 0L;
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = RevokingMax, CancellationToken = cancel };
        while (await cluster.Quotas.ListLeasesAsync(user, BatchMax, cancel).ConfigureAwait(false)
            is (_, [_, ..] ids))
        {
            await Parallel.ForEachAsync(ids, parallel, async (id, token) =>
            {
                if (await cluster.RevokeLeaseAsync(id, cancellationToken: token).ConfigureAwait(false))
                {
                    Interlocked.Increment(ref revoked);
                }
            }).ConfigureAwait(false);
        }

        return revoked;
    }

    private static string Leases(long count) => count == 1 ? "1 lease" : $"{count} leases";
}
