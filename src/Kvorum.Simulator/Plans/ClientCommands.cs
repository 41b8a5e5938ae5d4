using System.Globalization;
using System.Text;
using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// Converts the operations in a simulation plan to commands and queries for a node, and converts the node's responses
/// to the results that the history records.
/// </summary>
internal static class ClientCommands
{
    /// <summary>Whether the operation is a single read of a key or lease, which needs no log entry.</summary>
    public static bool IsQuery(PlannedOperation operation) =>
        operation.Steps is [{ Kind: StepKind.Read or StepKind.ReadAt or StepKind.TimeToLive }];

    /// <summary>Whether this kind of step is a standalone command that cannot be part of a transaction.</summary>
    public static bool IsAlone(StepKind kind) => kind is StepKind.Grant or StepKind.KeepAlive or StepKind.Revoke
        or StepKind.TimeToLive or StepKind.Compact;

    /// <summary>
    /// Whether the operation is a write, in the sense that it would take effect twice if it appeared in the log twice.
    /// </summary>
    /// <remarks>
    /// A lease renewal without a session, which is how real clients send it, is safe to repeat and so is not treated as
    /// a write.
    /// </remarks>
    public static bool IsWrite(PlannedOperation operation)
    {
        foreach (var step in operation.Steps)
        {
            if (step.Kind is StepKind.Write or StepKind.Delete or StepKind.Append or StepKind.Grant
                or StepKind.Revoke or StepKind.Compact || (step.Kind is StepKind.KeepAlive && operation.HasSession))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Builds the query for a read of one key. Even-numbered operations read the key as a prefix range.
    /// </summary>
    public static RangeQuery QueryOf(PlannedOperation operation)
    {
        var key = Bytes(operation.Steps[0].Key);
        return new RangeQuery(key, operation.Number % 2 == 0 ? EndOf(key) : default)
        {
            AtRevision = operation.Steps[0].Revision,
        };
    }

    /// <summary>Returns the id of the lease that a step refers to, which is stored in the step's key.</summary>
    public static long LeaseOf(Step step) => long.Parse(step.Key, CultureInfo.InvariantCulture);

    /// <summary>
    /// Computes the revisions that the operation compacts or reads at. The plan gives them as offsets from the newest
    /// revision that the client has seen. Each result is at least 1, because 0 would mean the current revision.
    /// </summary>
    public static PlannedOperation At(PlannedOperation operation, long newest)
    {
        var isOfRevisions = false;
        foreach (var step in operation.Steps)
        {
            isOfRevisions |= step.Kind is StepKind.Compact or StepKind.ReadAt;
        }

        return !isOfRevisions ? operation : operation with
        {
            Steps = [.. operation.Steps.Select(step => step.Kind is StepKind.Compact or StepKind.ReadAt
                ? step with { Revision = Math.Max(1, newest + Number(step)) }
                : step)],
        };
    }

    /// <summary>Describes a returned key that lies outside the requested range; null if there is none.</summary>
    public static string? Outside(PlannedOperation operation, RangeResult result)
    {
        var start = Bytes(operation.Steps[0].Key);
        var end = EndOf(start);
        foreach (var row in result.Rows)
        {
            var key = row.Key.AsSpan();
            if (key.SequenceCompareTo(start.Span) < 0 || key.SequenceCompareTo(end.Span) >= 0)
            {
                return $"Operation {operation.Number} read from {operation.Steps[0].Key} up to "
                    + $"{Encoding.UTF8.GetString(end.Span)} and received {Encoding.UTF8.GetString(key)}.";
            }
        }

        return null;
    }

    public static Command CommandOf(PlannedOperation operation, SessionStamp? session)
    {
        var steps = operation.Steps;
        if (steps.Count > 1)
        {
            return TxnOf(steps) with { Session = session };
        }

        var key = Bytes(steps[0].Key);
        return steps[0].Kind switch
        {
            StepKind.Write => new Put(key, Bytes(steps[0].Argument))
            {
                Lease = steps[0].Lease,
                TtlSeconds = steps[0].TtlSeconds,
                Session = session,
            },
            StepKind.Append => new Append(key, Bytes(steps[0].Argument)) { Session = session },
            StepKind.Delete => new DeleteRange(key, default) { Session = session },
            StepKind.Grant => new LeaseGrant(LeaseOf(steps[0]), Number(steps[0])) { Session = session },
            StepKind.KeepAlive => new LeaseRenew(LeaseOf(steps[0])) { Session = session },
            StepKind.Revoke => new LeaseRevoke(LeaseOf(steps[0])) { Session = session },
            StepKind.Compact => new Compact(steps[0].Revision) { Session = session },
            _ => TxnOf(steps) with { Session = session },
        };
    }

    /// <summary>
    /// Returns a copy of a read operation's only step, with <c>Seen</c> set to what the query returned for its key.
    /// </summary>
    public static IReadOnlyList<Step> Seen(IReadOnlyList<Step> steps, RangeResult result) =>
        [steps[0] with { Seen = Observed(result, steps[0].Key) }];

    /// <summary>
    /// Returns a copy of the steps with the results from a command's response filled in. If a transaction's comparison
    /// failed, it returns the steps unchanged.
    /// </summary>
    public static IReadOnlyList<Step> Seen(IReadOnlyList<Step> steps, in CommandResult result, out bool hasSucceeded)
    {
        hasSucceeded = true;
        if (result.Detail is not TxnResult txn)
        {
            return [Seen(steps[0], result)];
        }

        hasSucceeded = txn.Succeeded;
        if (!hasSucceeded)
        {
            return steps;
        }

        var seen = new Step[steps.Count];
        var next = 0;
        for (var i = 0; i < seen.Length; i++)
        {
            // If an injected or real bug has split the transaction, the response has fewer results than there are
            // steps. Leave the remaining steps without a result.
            if (steps[i].Kind is StepKind.CompareValue || next == txn.Results.Count)
            {
                seen[i] = steps[i];
                continue;
            }

            seen[i] = txn.Results[next] switch
            {
                RangeResult range => steps[i] with { Seen = Observed(range, steps[i].Key) },
                CommandResult command => Seen(steps[i], command),
                _ => steps[i],
            };
            next++;
        }

        return seen;
    }

    private static Step Seen(Step step, in CommandResult result) => step.Kind switch
    {
        StepKind.Write => step with { Seen = new Observation(step.Argument, result.Revision, 0) },
        StepKind.Append => step with { Seen = new Observation(null, result.Revision, result.Count) },
        _ => step with { Seen = new Observation(null, 0, result.Count) },
    };

    public static Observation Observed(RangeResult result, string key)
    {
        foreach (var row in result.Rows)
        {
            if (Encoding.UTF8.GetString(row.Key) == key)
            {
                return new Observation(Encoding.UTF8.GetString(row.Value), row.ModRevision, 0);
            }
        }

        return new Observation(null, 0, 0);
    }

    private static ReadOnlyMemory<byte> EndOf(ReadOnlyMemory<byte> key)
    {
        var end = key.ToArray();
        end[^1]++;
        return end;
    }

    private static Txn TxnOf(IReadOnlyList<Step> steps)
    {
        var compares = new List<Compare>();
        var operations = new List<TxnOperation>();
        foreach (var step in steps)
        {
            var key = Bytes(step.Key);
            switch (step.Kind)
            {
                case StepKind.Read:
                    operations.Add(new TxnOperation { Range = new RangeQuery(key, default) });
                    break;
                case StepKind.ReadAt:
                    var past = new RangeQuery(key, default) { AtRevision = step.Revision };
                    operations.Add(new TxnOperation { Range = past });
                    break;
                case StepKind.Write:
                    var put = new Put(key, Bytes(step.Argument)) { Lease = step.Lease };
                    operations.Add(new TxnOperation { Put = put });
                    break;
                case StepKind.Delete:
                    operations.Add(new TxnOperation { DeleteRange = new DeleteRange(key, default) });
                    break;
                case StepKind.Append:
                    operations.Add(new TxnOperation { Append = new Append(key, Bytes(step.Argument)) });
                    break;
                default:
                    compares.Add(CompareOf(key, step.Argument));
                    break;
            }
        }

        return new Txn(compares, operations, []);
    }

    /// <summary>Builds a comparison with a value, or with version 0 if the key must be absent.</summary>
    private static Compare CompareOf(ReadOnlyMemory<byte> key, string? value) => value is null
        ? new Compare(key, CompareTarget.Version, CompareOperator.Equal) { Number = 0 }
        : new Compare(key, CompareTarget.Value, CompareOperator.Equal) { Value = Bytes(value) };

    /// <summary>Parses the step's argument: a TTL in seconds, or a revision offset.</summary>
    private static long Number(Step step) => long.Parse(step.Argument ?? "0", CultureInfo.InvariantCulture);

    private static ReadOnlyMemory<byte> Bytes(string? text) => Encoding.UTF8.GetBytes(text ?? "");
}
