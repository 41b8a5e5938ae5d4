namespace Kvorum.Kv.Tests;

public sealed class MemoryHistoryLimitTests : EngineHistoryLimitTests
{
    private protected override IEngine Open() => MemoryEngine.Create();
}
