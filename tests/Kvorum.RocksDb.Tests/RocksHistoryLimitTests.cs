using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

public sealed class RocksHistoryLimitTests : EngineHistoryLimitTests, IDisposable
{
    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    private protected override IEngine Open() => _directory.OpenNew();
}
