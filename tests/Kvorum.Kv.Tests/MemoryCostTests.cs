namespace Kvorum.Kv.Tests;

public sealed class MemoryCostTests : EngineCostTests
{
    private protected override IEngine Open() => MemoryEngine.Create();

    private protected override IEngine Reopen(IEngine engine)
    {
        engine.Dispose();
        return Open();
    }

    private protected override long Steps(IEngine engine) => ((MemoryEngine)engine).Steps;
}
