using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>The bytes of cluster version 3, as docs/internals/formats.md describes them.</summary>
public class AuthFormatTests
{
    private const string Root = "726F6F74";
    private const string Zeros = "00000000000000";

    private const string Format6 = $"4B5642530600 08{Zeros} 01{Zeros} 00{Zeros} 47D6A580A28ED43E 0300"
        + $"00 00{Zeros} 0000000000 0000000000 0000000000"
        + $"0100 19000000 00 01 05{Zeros} 09{Zeros}00{Zeros}"
        + "0200 09000000 0172 0100 02 010061 010062"
        + $"0500 16000000 02{Root} 02{Zeros} 01 052468617368 0100 04{Root}"
        + $"1100 0D000000 03 {Zeros}00{Zeros}07 04{Root} 06{Zeros}"
        + "0000";

    [Fact]
    public void Commands_keep_their_bytes()
    {
        Assert.Equal(
            Hex($"010521 01{Zeros}00{Zeros} 02{Zeros} 04{Root} 03{Zeros} 04{Zeros}"),
            Encode(new Compact(4) { Session = new(1, 2), Identity = new("root", 3) }));
        Assert.Equal(Hex($"010E00 02 04{Root} 00 01 052468617368 00"), Encode(Change(AuthAction.AddUser, "root")));
        Assert.Equal(Hex("010E00 09 00 0172 00 01 02 010061 010062"), Encode(Grant("r", KeyAccess.Write, "a", "b")));
        Assert.Equal(
            Hex($"010F40 01 07{Zeros}00{Zeros} 05{Zeros} 06{Zeros}"),
            Encode(new TokenChange(TokenAction.Extend, 7, 5, 6) { Identity = AuthIdentity.Trusted }));
    }

    [Theory]
    [InlineData($"010560 0175 03{Zeros} 04{Zeros}")] // Both a user and trusted.
    [InlineData($"010520 01FF 03{Zeros} 04{Zeros}")] // A name that is not UTF-8.
    [InlineData("010400 0000 0100 0E00 0100000000 0000")] // An auth change in a transaction.
    [InlineData("010400 0000 0100 0340 0100 0000 6B 0000")] // A trusted operation in a transaction.
    public void Malformed_senders_and_nesting_are_refused(string bytes) =>
        Assert.False(CommandCodec.TryDecode(Hex(bytes), out _));

    [Theory]
    [InlineData(false, 0xF534ECDE62ABD61BUL)]
    [InlineData(true, 0x94CEFD3AA3EC43EDUL)]
    public void A_users_fingerprint_keeps_its_value(bool returnsPrevious, ulong expected)
    {
        var put = new Put(Bytes("k"), default) { ReturnPrevious = returnsPrevious, Identity = new("u", 1) };
        var input = new ByteReader(Encode(put));
        Assert.Equal(expected, CommandCodec.ReadEnvelope(ref input).Fingerprint(input.Rest));
    }

    [Fact]
    public void State_format_6_keeps_its_bytes()
    {
        using TestMachine test = new(), copy = new();
        test.Do(
            new SetClusterVersion(3), Change(AuthAction.AddUser, "root"), Change(AuthAction.GrantRole, "root", "root"),
            Change(AuthAction.AddRole, role: "r"), Grant("r", KeyAccess.Write, "a", "b"), Change(AuthAction.Enable),
            new TokenChange(TokenAction.SetMemberSecret, 9));
        test.As("root", new TokenChange(TokenAction.Issue, 7, 5, 6));
        Assert.Equal(Hex(Format6), test.Snapshot());
        copy.Machine.Restore(Source(Hex(Format6), chunk: 3));
        Assert.Equal(Hex(Format6), copy.Snapshot());
    }

    [Fact]
    public void A_truncated_snapshot_leaves_the_store_protected()
    {
        using var test = Protected();
        var (before, bytes) = (test.Machine.Auth, Hex(Format6));
        Assert.All(Enumerable.Range(0, bytes.Length), length =>
            Assert.Throws<EngineCorruptException>(() => test.Machine.Restore(Source(bytes[..length]))));
        Assert.Same(before, test.Machine.Auth);
    }

    [Fact]
    public void An_earlier_cluster_version_holds_no_auth_state()
    {
        using var test = new TestMachine();
        test.Apply(new SetClusterVersion(2));
        test.Apply(new TokenChange(TokenAction.SetMemberSecret, 9));
        Assert.Equal(CommandStatus.InvalidAuthChange, test.Apply(Change(AuthAction.AddUser, "u")).Status);
        Assert.Same(AuthState.Empty, test.Machine.Auth);
    }

    private static byte[] Hex(string text) => Convert.FromHexString(string.Concat(text.Split(' ')));
}
