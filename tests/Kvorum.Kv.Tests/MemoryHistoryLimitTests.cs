namespace Kvorum.Kv.Tests;

public sealed class MemoryHistoryLimitTests : EngineHistoryLimitTests
{
    protected override IEngine Open() => MemoryEngine.Create();
}
