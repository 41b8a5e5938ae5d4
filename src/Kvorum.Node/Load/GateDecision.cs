using Kvorum.Kv;

namespace Kvorum.Node;

internal enum GateAction
{
    Admit, // Propose the command, and release its reservation afterwards.
    AdmitRetry, // Propose a retry, which only returns its first result and so needs no reservation.
    Preview, // Decide again with a preview.
    Wait, // Decide again soon.
    Refuse,
    RefuseSession, // Refuse as overloaded: there is no memory to cache the result for a retry.
}

internal readonly record struct GateDecision(GateAction Action, CommandResult Refusal = default);

/// <summary>The facts about a command that can be determined only on the applier's thread.</summary>
internal sealed record CommandPreview(CommandResult? Refusal, bool IsRetry, bool TakesOthersReserve);
