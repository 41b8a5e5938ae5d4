namespace Kvorum.Kv.Tests;

public sealed class MemoryCostTests : EngineCostTests
{
    protected override IEngine Open() => MemoryEngine.Create();

    protected override IEngine Reopen(IEngine engine)
    {
        engine.Dispose();
        return Open();
    }

    protected override long Steps(IEngine engine) => ((MemoryEngine)engine).Steps;
}
