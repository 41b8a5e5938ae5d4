using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// Checks responses about leases, compactions and past revisions against the log. Every node's responses must agree
/// with the log (invariant K5), and a lease must last for the TTL that was acknowledged to the client (invariant L1).
/// </summary>
internal sealed class ResponseInvariants(ChangeLedger changes, LeaseLedger leases, CoverageCounters coverage)
{
    /// <param name="invoked">When the client invoked the operation.</param>
    /// <returns>The violated invariant with an explanation, or null.</returns>
    public (string Rule, string Text)? FindViolation(PlannedOperation operation, long invoked, in SimResponse response)
    {
        if (response.Range is { } range)
        {
            return As("K5", operation, WrongPast(operation.Steps[0], range));
        }

        if (response.Command is not { } result)
        {
            var id = ClientCommands.LeaseOf(operation.Steps[0]);
            coverage.ReachIf(response.Lease is not null, "lease.asked.for");
            var reported = response.Lease is { } view
                ? leases.CheckQueryResult(view, invoked)
                : leases.CheckNotFound(id, invoked);
            return As("L1", operation, reported);
        }

        switch (result.Status)
        {
            case CommandStatus.Ok when operation.Steps[0].Kind is StepKind.Grant or StepKind.KeepAlive:
                var lease = ClientCommands.LeaseOf(operation.Steps[0]);
                return As("L1", operation, leases.Acknowledged(lease, invoked));
            case CommandStatus.Ok when operation.Steps[0].TtlSeconds > 0:
                return As("L1", operation, leases.Acknowledged(leases.OwnLeaseAt(result.Revision), invoked));
            case CommandStatus.Ok when result.Detail is TxnResult { Succeeded: true } txn:
                return As("K5", operation, WrongPast(operation.Steps, txn));
            case CommandStatus.LeaseNotFound:
                coverage.ReachIf(operation.Steps[0].Kind is StepKind.KeepAlive, "lease.renewed.too.late");
                return As("L1", operation, WrongDenial(operation.Steps, invoked));
            case CommandStatus.Compacted:
                coverage.ReachIf(operation.Steps.Count > 1, "transaction.at.compacted.revision");
                var compacted = changes.Compacted;
                return As("K5", operation, operation.Steps.Any(step => step.Revision > 0 && step.Revision <= compacted)
                    ? null
                    : $"it was refused as compacted, but the compacted revision is {compacted}");
            case CommandStatus.FutureRevision:
                var revision = result.Revision;
                return As("K5", operation, operation.Steps.Any(step => step.Revision > revision)
                    ? null
                    : $"it was refused at revision {revision} as a future revision");
            default:
                return null;
        }
    }

    private static (string, string)? As(string rule, PlannedOperation operation, string? problem)
    {
        var steps = problem is null ? "" : string.Join("; ", operation.Steps.Select(OperationText.Show));
        return problem is null ? null : (rule, $"Operation {operation.Number} ({steps}): {problem}.");
    }

    private string? WrongDenial(IReadOnlyList<Step> steps, long invoked)
    {
        foreach (var step in steps)
        {
            var id = step.Kind is StepKind.KeepAlive or StepKind.Revoke ? ClientCommands.LeaseOf(step) : step.Lease;
            if (id != 0 && leases.CheckNotFound(id, invoked) is { } problem)
            {
                return problem;
            }
        }

        return null;
    }

    private string? WrongPast(IReadOnlyList<Step> steps, TxnResult txn)
    {
        var next = 0;
        foreach (var step in steps)
        {
            if (step.Kind is StepKind.CompareValue)
            {
                continue;
            }

            if (next == txn.Results.Count)
            {
                return null;
            }

            var result = txn.Results[next];
            next++;
            if (result is RangeResult range && WrongPast(step, range) is { } problem)
            {
                return problem;
            }
        }

        return null;
    }

    private string? WrongPast(Step step, RangeResult reported)
    {
        if (step.Kind is not StepKind.ReadAt)
        {
            return null;
        }

        var revision = step.Revision;
        var newest = reported.Revision;
        var compacted = reported.CompactedRevision;
        coverage.ReachIf(reported.Status is CommandStatus.Compacted, "read.of.what.is.compacted");
        coverage.ReachIf(reported.Status is CommandStatus.FutureRevision, "read.of.the.future");
        coverage.ReachIf(reported.Status is CommandStatus.Ok && revision < newest, "read.of.the.past");
        var status = revision > newest ? CommandStatus.FutureRevision
            : revision < compacted ? CommandStatus.Compacted
            : CommandStatus.Ok;
        if (reported.Status != status || (compacted != 0 && !changes.IsCompacted(compacted)))
        {
            return $"it returned {reported.Status} at revision {newest}, compacted {compacted}";
        }

        var expected = changes.ValueAt(step.Key, revision);
        var seen = ClientCommands.Observed(reported, step.Key);
        return status is CommandStatus.Ok && (seen.Value != expected.Value || seen.ModRevision != expected.Revision)
            ? $"it found {seen.Value ?? "nothing"} at revision {seen.ModRevision}; expected "
                + $"{expected.Value ?? "nothing"} at revision {expected.Revision}"
            : null;
    }
}
