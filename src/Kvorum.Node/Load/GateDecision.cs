using Kvorum.Kv;

namespace Kvorum.Node;

internal enum GateAction
{
    Admit, // Propose it, and afterwards release what was reserved.
    AdmitRetry, // It is owed the result of its first attempt and adds nothing, so nothing was reserved.
    Preview, // Decide again with a preview.
    Wait, // Decide again soon.
    Refuse,
    RefuseSession, // An overload: there is no memory to keep its result for a retry.
}

internal readonly record struct GateDecision(GateAction Action, CommandResult Refusal = default);

/// <summary>What only the applier can tell about a command.</summary>
internal sealed record CommandPreview(CommandResult? Refusal, bool IsRetry, bool TakesOthersReserve);
