using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

/// <summary>The memory engine's footprint while live data takes 90% of the quota, under hostile patterns.</summary>
public sealed class WasteTests
{
    private const int Quota = 32 << 20;

    /// <summary>A node's limit for its state is 9/8 of the default quota.</summary>
    private const int FootprintMax = Quota / 8 * 9;

    private static readonly (int Min, int Max)[] Sizes =
        [(0, 1), (0, 600), (4_000, 4_001), (30_000, 70_000), (116_500, 117_000), (131_000, 400_000)];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Live_data_takes_nine_tenths_of_the_quota_whatever_was_deleted_before(int seed)
    {
        var random = new Random(seed);
        using var store = new Store();
        var phases = Sizes.Concat(Sizes[1..]).ToArray();
        random.Shuffle(phases);
        foreach (var (min, max) in phases)
        {
            while (store.Engine.DataBytes - store.Engine.HistoryBytes + max < Quota / 10 * 9)
            {
                store.Put(store.NewKey(), random.Next(min, max));
            }

            // A stride leaves every chunk partly in use. Deleting most tiny keys leaves tree nodes unused.
            var stride = random.Next(2, 20);
            var keeps = max == 1 || random.Next(3) == 0;
            store.Delete(place => place % stride == 0 != keeps);
            for (var i = 0; i < Math.Min(20_000, Quota / 4 / max) && store.Keys.Count > 0; i++)
            {
                store.Overwrite(store.Keys[random.Next(store.Keys.Count)]);
            }
        }

        store.Delete(_ => true);
        store.Put(0, 0);
        for (var round = 0; round < 10; round++)
        {
            store.Trim(long.MaxValue);
        }

        Assert.Equal(0, store.Engine.HistoryBytes);
        Assert.InRange(store.Engine.DataBytes, 1, 20_000);
    }

    private sealed class Store : IDisposable
    {
        private readonly byte[] _value = new byte[400_000];
        private long _revision = 1;
        private int _lastKey;

        public Store() => Engine.LimitWaste(Quota);

        public IEngine Engine { get; } = MemoryEngine.Create();

        public List<int> Keys { get; private set; } = [];

        public int NewKey()
        {
            Keys.Add(++_lastKey);
            return _lastKey;
        }

        public void Put(int key, int bytes)
        {
            Engine.Put(BitConverter.GetBytes(key), _value.AsSpan(0, bytes), new(new(++_revision, 0), 2, 1, 0, false));
            Publish();
        }

        public void Overwrite(int key)
        {
            Assert.True(Engine.TryGetNewest(BitConverter.GetBytes(key), out var row));
            Put(key, row.ValueLength);
        }

        public void Delete(Func<int, bool> isDeleted)
        {
            foreach (var key in Keys.Where((_, place) => isDeleted(place)))
            {
                Engine.Delete(BitConverter.GetBytes(key), new Revision(++_revision, 0));
                Publish();
            }

            Keys = [.. Keys.Where((_, place) => !isDeleted(place))];
        }

        public void Trim(long bytes)
        {
            Engine.Compact(Engine.FindCompaction(bytes));
            Engine.Publish(new LogIndex((ulong)_revision), _revision);
            Maintain();
        }

        public void Dispose() => Engine.Dispose();

        private void Publish()
        {
            Engine.Publish(new LogIndex((ulong)_revision), _revision);
            if (Engine.DataBytes > Quota / 32 * 30)
            {
                Trim(Engine.DataBytes - (Quota / 32 * 29));
                Assert.InRange(Engine.DataBytes, Quota / 32 * 28, (Quota / 32 * 29) + 1_000);
            }

            if (Engine.BytesUsed > FootprintMax)
            {
                Maintain();
                Assert.InRange(Engine.BytesUsed, 0, FootprintMax);
            }
        }

        private void Maintain()
        {
            while (Engine.DoMaintenance())
            {
            }
        }
    }
}
