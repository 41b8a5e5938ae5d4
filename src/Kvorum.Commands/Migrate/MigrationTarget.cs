using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Members;
using Kvorum.Kv;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;

namespace Kvorum.Commands.Migrate;

/// <param name="Migration">The migration's state; null if no migration has started.</param>
internal sealed record TargetStatus(ulong Cluster, long Revision, long CompactedRevision, Migration? Migration);

/// <summary>The cluster that a migration copies into. All of the migration's progress is stored there.</summary>
internal sealed class MigrationTarget(KvorumClient client)
{
    private const string Route = "/v1/migration";

    public static RestRequest StatusRequest { get; } = RestRequest.Get(Route);

    public KvorumClient Client => client;

    public static CommandFailedException StartAgain(string cause) => new(
        ExitCode.Failed,
        $"{cause} The target stays closed. Start again: stop its nodes, move their data directories away, start them "
        + "and rerun 'kvorum migrate'.");

    public static MigrationReport Parse(RestResponse response)
    {
        if (response.Status == 404)
        {
            throw new CommandFailedException(
                ExitCode.Failed, "--endpoints: expected a Kvorum node, found etcd or another server.");
        }

        MemberCalls.EnsureSuccess(response);
        return NodeResponse.Read<MigrationReport>(response.Body);
    }

    /// <exception cref="CommandFailedException">The migration has failed.</exception>
    public async Task<TargetStatus> ReadAsync(CancellationToken cancel) =>
        StatusOf(await client.SendAsync(StatusRequest, cancel).ConfigureAwait(false));

    /// <summary>
    /// Applies a migration step. A refusal is ignored if another process has already advanced the migration past that
    /// step.
    /// </summary>
    /// <exception cref="CommandFailedException">The step was refused, or the migration has failed.</exception>
    public async Task<TargetStatus> ApplyAsync(MigrationCommand step, CancellationToken cancel)
    {
        if (CommandValidation.Check(step) is { } problem)
        {
            throw StartAgain(
                $"A revision of the source cannot be copied ({problem}). Compact the source to its newest revision.");
        }

        var bytes = new byte[CommandCodec.Size(step)];
        CommandCodec.Encode(step, bytes);
        var request = new RestRequest(HttpMethod.Post, Route) { Content = bytes };
        var response = await client.SendAsync(request, cancel).ConfigureAwait(false);
        if (response.ProblemType != Problem.MigrationRefused.Type)
        {
            return StatusOf(response);
        }

        var status = await ReadAsync(cancel).ConfigureAwait(false);
        var isPast = status.Migration?.Phase >= ((step as SetMigration)?.Next.Phase ?? MigrationPhase.Finished);
        return isPast ? status : throw new CommandFailedException(
            ExitCode.Failed,
            status.Migration is null
                ? "The target must be a new cluster that never had a key, user or role, and has no lease."
                : $"{response.Error} The target stays closed, at revision {status.Revision}.");
    }

    private static TargetStatus StatusOf(RestResponse response)
    {
        var report = Parse(response);
        var migration = Enum.TryParse<MigrationPhase>(report.Phase, ignoreCase: true, out var phase)
            ? new Migration(report.Source ?? 0, phase, report.PhaseRevision ?? 0)
            : null;
        return phase is MigrationPhase.Failed
            ? throw StartAgain(
                $"The target differs from the source at revision {migration?.Revision}, or the source has compacted "
                + "changes after it that were not copied.")
            : new TargetStatus(report.Cluster, report.Revision, report.CompactedRevision, migration);
    }
}
