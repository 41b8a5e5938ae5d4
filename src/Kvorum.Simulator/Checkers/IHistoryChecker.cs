namespace Kvorum.Simulator;

/// <summary>The possible outcomes of checking a history.</summary>
public enum VerdictKind
{
    Valid = 0,

    /// <summary>No correct execution can produce the history.</summary>
    Violation = 1,

    /// <summary>The checker reached its search limit. This counts as a harness failure, never as valid.</summary>
    Undecided = 2,
}

/// <summary>One checker's result for a history.</summary>
/// <param name="Checker">"total order", "linearizability", "append" or "list append".</param>
/// <param name="Anomaly">A name, e.g. "lost write", "stale read", "G1c"; empty when valid.</param>
/// <param name="Explanation">One or two sentences for a person, with operation numbers, keys and values.</param>
/// <param name="Operations">
/// The operations that the explanation mentions, starting with the first impossible one.
/// </param>
public sealed record Verdict(
    string Checker, VerdictKind Kind, string Anomaly, string Explanation, IReadOnlyList<int> Operations)
{
    public static Verdict Valid(string checker) => new(checker, VerdictKind.Valid, "", "", []);
}

/// <summary>
/// Decides whether a correct store could have produced a history of client operations. Checkers know nothing of nodes
/// or logs. They are independent of one another, and each is tested against brute force on small histories.
/// </summary>
public interface IHistoryChecker
{
    Verdict Check(IReadOnlyList<Operation> history);
}
