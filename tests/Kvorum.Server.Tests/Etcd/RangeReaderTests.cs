using Kvorum.Kv;
using Kvorum.Protocol.Grpc;
using Kvorum.Raft;
using Kvorum.Server.Api.Etcd;

namespace Kvorum.Server.Tests.Etcd;

public sealed class RangeReaderTests : IDisposable
{
    private readonly IEngine _engine = MemoryEngine.Create();
    private readonly Microsoft.Extensions.Time.Testing.FakeTimeProvider _time = new();

    public void Dispose() => _engine.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_slow_reader_keeps_its_revision_but_holds_no_history(bool isCompacted)
    {
        Write("a", 2);
        using var reader = new RangeReader(RangeQuery.Prefix(default), _engine.OpenView(), _engine.OpenView, _time);
        reader.LimitHold();
        Write("a", 3);
        _engine.Compact(isCompacted ? 4 : 0);
        Write("b", 4);
        Assert.Equal([2], Read(reader));
        Assert.NotEqual(0, HistoryAfterMaintenance());

        _time.Advance(RangeReader.HoldMax);

        Assert.Equal(isCompacted, HistoryAfterMaintenance() == 0);
        if (isCompacted)
        {
            Assert.Equal(GrpcStatusCode.OutOfRange, Assert.Throws<GrpcException>(() => Read(reader)).Code);
        }
        else
        {
            Assert.Equal([2], Read(reader));
        }
    }

    private static List<long> Read(RangeReader reader)
    {
        var (cursor, found) = (reader.Start, new Revisions([]));
        reader.Read(ref cursor, ref found);
        return found.All;
    }

    private long HistoryAfterMaintenance()
    {
        _engine.DoMaintenance();
        return _engine.HistoryBytes;
    }

    private void Write(string key, long revision)
    {
        _engine.Put(EtcdClient.Bytes(key).Span, [], new RowHeader(new Revision(revision, 0), 2, 1, 0, false));
        _engine.Publish(new LogIndex((ulong)revision), revision);
    }

    private readonly record struct Revisions(List<long> All) : IRowVisitor
    {
        public bool Visit(in Row row)
        {
            All.Add(row.Header.Mod.Main);
            return true;
        }
    }
}
