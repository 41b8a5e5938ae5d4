using Kvorum.Kv;

namespace Kvorum.Node;

internal enum GateAction
{
    Admit, // Propose the command, and release its memory reservation when it completes.
    AdmitRetry, // Propose a retry without reserving memory, since it only returns the original result.
    Preview, // Query the applier for a CommandPreview, then decide again.
    Wait, // Wait one tick, then decide again.
    Refuse,
    RefuseSession, // Refuse as overloaded: there is no memory to cache the result for a retry.
}

internal readonly record struct GateDecision(GateAction Action, CommandResult Refusal = default);

/// <summary>The facts about a command that can be determined only on the applier's thread.</summary>
internal sealed record CommandPreview(CommandResult? Refusal, bool IsRetry, bool TakesOthersReserve);
