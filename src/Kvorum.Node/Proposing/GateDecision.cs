using Kvorum.Kv;

namespace Kvorum.Node;

internal enum GateAction
{
    Admit, // Propose the command, and release its memory reservation when it completes.
    AdmitRetry, // Propose a retried command without reserving memory: it only returns its cached result.
    Preview, // Query the applier for a CommandPreview, then decide again.
    Wait, // Wait one tick, then decide again.
    Refuse,
    RefuseSession, // Refuse as overloaded: there is no memory to cache the result for a retry.
}

internal readonly record struct GateDecision(GateAction Action, CommandResult Refusal = default);

/// <summary>
/// The information needed to admit or refuse a command that can be obtained only on the thread that applies log
/// entries.
/// </summary>
internal sealed record CommandPreview(CommandResult? Refusal, bool IsRetry, bool TakesOthersReserve);
