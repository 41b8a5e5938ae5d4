using System.Reflection;
using Kvorum.Harness.Verify;
using Kvorum.Kv;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Sizes;

public sealed class SizeScaleTests
{
    /// <summary>Smaller constants are the sizes of fields and headers.</summary>
    private const int BufferBytesMin = 1024;

    /// <summary>No key, value or response is measured against these.</summary>
    private static readonly string[] Unrelated =
    [
        "ArchiveFormat.FrameBytesMax",
        "AuthRecord.ContentBytesMax", "BlockChecksums.TableBytesMax", "DashboardLimits.ReaderBytes",
        "IdentityFile.BytesMax", "MembershipCodec.BytesMax", "MemoryCosts.RenewalBytes", "PrefixQuota.PrefixBytesMax",
        "SnapshotFormat.FrameBytes", "SnapshotFormat.HeaderBytesMax",
        "SnapshotFormat.MetadataBytesMax", "SnapshotRange.FrameBytes", "TlsRecords.ContentBytesMax",
    ];

    [Fact]
    public void Every_buffer_size_and_limit_is_a_boundary()
    {
        const BindingFlags All = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;
        var constants =
            from project in (string[])
            [
                "Server", "Server.Api", "Server.Backup", "Server.Hosting", "Server.Lab", "Server.Mirror", "Node", "Kv",
                "Storage", "Raft", "Protocol",
            ]
            from type in Assembly.Load($"Kvorum.{project}").GetTypes()
            from field in type.GetFields(All)
            where field.IsLiteral && field.Name.Contains("Bytes", StringComparison.Ordinal)
            let size = field.GetRawConstantValue() switch { int one => one, long one => one, _ => 0 }
            where size is >= BufferBytesMin and <= KvLimits.ValueBytesMax
            select (Name: $"{type.Name}.{field.Name}", Size: (int)size);

        Assert.Contains(("ServerLimits.SliceBytes", ServerLimits.SliceBytes), constants);
        Assert.All(constants.Where(constant => !Unrelated.Contains(constant.Name)), constant => Assert.True(
            SizeScale.Boundaries.Contains(constant.Size), $"Add {constant.Name} to SizeScale, or to Unrelated."));
    }

    [Fact]
    public void Draws_stay_within_the_limits_and_reach_every_edge()
    {
        var random = new Random(1);
        var drawn = Enumerable.Range(0, 5_000).Select(_ => SizeScale.Draw(random, 3, KvLimits.ValueBytesMax))
            .ToHashSet();

        Assert.Equal((3, KvLimits.ValueBytesMax), (drawn.Min(), drawn.Max()));
        Assert.Subset(drawn, SizeScale.Edges(3, KvLimits.ValueBytesMax).ToHashSet());
    }
}
