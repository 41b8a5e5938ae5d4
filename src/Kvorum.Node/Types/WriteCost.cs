using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The cost of a write that depends on what is stored, estimated from one view of the engine. Other writes, such as a
/// plain put, have none. A write that waits discards its estimate, because the store changes meanwhile.
/// </summary>
/// <param name="WorkUnits">The work of applying the write, in the units of <see cref="WorkEstimate"/>.</param>
/// <param name="Memory">The growth of the store and the response, without tombstones.</param>
internal sealed record WriteCost(long WorkUnits, CommandCost Memory);
