using System.Text.RegularExpressions;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Load;
using Kvorum.Server.OnePort;
using Kvorum.Server.Settings;
using static Kvorum.Commands.Tests.Manual.PageNumbers;

namespace Kvorum.Commands.Tests.Manual;

/// <summary>The manual states the limits that the program enforces. KVORUM_REWRITE=1 rewrites the numbers.</summary>
public sealed class LimitsPageTests
{
    /// <summary>A heap limit at which no share has reached its floor or its ceiling.</summary>
    private const long Heap = 768 << 20;

    private const long HugeHeap = 1L << 40;

    // Its limits need neither tenants nor shortages.
    private static readonly MemoryBudget Budget = new(Heap, null, TimeSpan.Zero, null!, null!, TimeProvider.System);

    private static FormattableString[] Data =>
    [
        $"including learners | {Constant("Membership.NodesMax")} |",
        $"| a key | {Size(KvLimits.KeyBytesMax)} |",
        $"a value | {Size(RequestLimits.Default.RequestBytes)} by default",
        $"transaction | {RequestLimits.Default.TxnOperations} by default",
        $"all levels together | {Txn.OperationsTotalMax}, or",
        $"including the outermost | {Txn.DepthMax} |",
        $"(up to {Size(CommandLimits.Ceiling.ValueBytes)} and *H*/{Constant("RequestLimits.MemoryDivisor")})",
        $"`--max-txn-ops` (up to {CommandLimits.Ceiling.TxnOperations})",
        $"A list is one value of at most {Size(KvLimits.ValueBytesMax)}.",
        $"(at least {Size(Constant("SnapshotFile.ExpansionBytesMin"))}, at most",
        $"at most {Size(Constant("SnapshotFile.ExpansionBytesMax"))}), the backup",
        $"Each range adds {Constant("TxnWork.UnitsPerRange")}.",
        $"the limit is {Constant("UserQuota.WorkDefaultMin")} units",
        $"at most {Quota.CountMax} quotas",
        $"A prefix has up to {PrefixQuota.PrefixBytesMax} bytes",
        $"up to {Constant("ClientRequest.WatcherWaitMax")} for its turn",
    ];

    private static FormattableString[] Memory =>
    [
        $"plus {OfHeap(Share("StateBytes") - Heap)} of unused space",
        $"tombstones | {OfHeap(Share("DeletingStateBytes"))} |",
        $"or 413; delete a part",
        $"either engine | {OfHeap(Share("LeaseGrantBytes"))} |",
        $"at {OfHeap(Share("LeaseBytes"))}, leased puts",
        $"retries | {OfHeap(Share("SessionBytes"))}, at least {Size(Share("SessionBytes", heap: 0))} |",
        $"watcher | {OfHeap(Share("ResponseBytes"))}, at most {Size(Share("ResponseBytes", HugeHeap))} |",
        $"A lease counts {Size(Constant("LeaseTable.BytesPerLease"))},",
        $"its length plus {Size(Constant("LeaseTable.KeyOverheadBytes"))}.",
        $"The limit of {new KvOptions().LeasesMax} leases",
        $"expire after {Constant("StateMaintenance.SessionIdleMin")} of inactivity",
    ];

    private static FormattableString[] Users =>
    [
        $"| users | {AuthLimits.UsersMax} |",
        $"| roles | {AuthLimits.RolesMax} |",
        $"| a name | {Size(AuthLimits.NameBytesMax)} of UTF-8",
        $"roles of one user | {AuthLimits.RolesPerUserMax} |",
        $"one role | {AuthLimits.PermissionsPerRoleMax}, and {Size(AuthLimits.RoleBytesMax)} of keys",
        $"users and roles | {Size(AuthLimits.BytesMax)};",
        $"about {RoundedBytes(new AuthUser("username", new string('x', 60), ["rolename"], 1))} bytes per user",
        $"and {RoundedBytes(RoleWith(1)) - RoundedBytes(RoleWith(0))} per short permission",
        $"plus {Constant("AuthLimits.MergedBytes")} per permission",
        $"simple tokens | {AuthLimits.TokensMax};",
    ];

    private static FormattableString[] ClientMemory =>
    [
        $"| {Size(MemoryCosts.ConnectionBytes)}. TLS adds {Size(MemoryCosts.TlsBytes)},",
        $"and another {Size(MemoryCosts.TlsNativeBytes)} once",
        $"(keep-alive streams) | {Size(MemoryCosts.StreamBytes)} |",
        $"dashboards) | {Size(MemoryCosts.StreamBytes)}; {Size(MemoryCosts.WatcherBytes)} plus keys",
        $"| `requests` | {Size(MemoryCosts.RequestBytes)} |",
        $"maintenance) | {Size(MemoryCosts.RequestBytes)} |",
        $"up to {Size(MemoryCosts.SmallPayloadBytes)}; {Size(MemoryCosts.RenewalBytes)} per renewal",
        $"| {MemoryCosts.BodyCopies} times the size; {MemoryCosts.EscapedCopies} times for",
        $"values and {Size(MemoryCosts.RowBytes)} per row",
    ];

    private static FormattableString[] Responses =>
    [
        $"takes {Size(Constant("RangeSender.StepBytes"))} of memory",
        $"table stops at {Constant("KeyList.TableRowsMax")} keys",
        $"| {Size(Constant("RangeSender.MessageBytesMax"))}, the limit of a gRPC message",
        $" {RangeQuery.LimitMax} rows and {Size(RangeQuery.AnswerBytesMax)} of keys and values",
        $"keeps that revision for {Constant("RangeReader.HoldMax")}.",
        $"fit in {OfHeap(Share("ResponseBytes"))} (at least {Size(Share("ResponseBytes", heap: 0))},",
        $"counting {Constant("ResponseBudget.RowOverheadBytes")} extra bytes",
        $"in {(double)Budget.ReservationBytesMax / Budget.BytesMax} times the client budget",
        $"beyond {(double)Share("ResultBytes") / Share("ResponseBytes")} times the response",
        $"result exceeded {Size(KvLimits.RecordedDetailBytesMax)} and",
    ];

    private static FormattableString[] Connections =>
    [
        $"first bytes within {ServerLimits.RequestHeadersTimeout} |",
        $"and to {Member(new ConnectionPool(Budget), "LastingMax")} |",
        $"as long as {Size(PeerGate.ProgressBytes)} arrive",
        $"on the peer port (at most {PeerLimits.ConnectionsMax})",
        $"TCP keep-alive after {KeepAliveSeconds} s;",
        $"HTTP/2 client | pinged after {ConnectionLimits.PingDelay} and closed {ConnectionLimits.PingTimeout} later",
        $"below {Size(ConnectionLimits.BodyBytesPerSecondMin)}/s after {ConnectionLimits.RequestBodyGrace};",
        $"at most {ServerLimits.RequestHeadersMax}, and {Size(ServerLimits.RequestHeadersBytesMax)} in total",
        $"once per reason in {PeerLimits.RepeatLogAfter}.",
    ];

    private static int KeepAliveSeconds => ConnectionLimits.KeepAliveIdleSeconds
        + (ConnectionLimits.KeepAliveProbesMax * ConnectionLimits.KeepAliveIntervalSeconds);

    [Fact]
    public void The_limits_are_current() => AssertCurrent(
        "docs/limits.md", "Limits", [.. Data, .. Memory, .. Users, .. ClientMemory, .. Responses, .. Connections]);

    [Fact]
    public void The_thresholds_of_the_design_notes_are_current() => AssertCurrent(
        "docs/internals/node-rules.md", "Connections",
        $"Up to {Constant("TxnWorkVersion6.FreeOperations")} such operations",
        $"arrival, {Size(ReadGate.TurnBytes)} or {ReadGate.TurnBytes / ReadGate.InputBytesMin} connections",
        $"hold over {Fraction(Budget.ReserveBytes, Budget.BytesMax)} of the budget",
        $"Within {OfHeap(Headroom(Heap))} of the limit (at most {Size(Headroom(HugeHeap))})",
        $"less than {Fraction(FreeBytesThatSuffice(), Headroom(Heap))} of that",
        $"less {DescriptorBudget.SpareMax} descriptors",
        $"| {Constant("LimitFindings.ConnectionsPercentMax")}% of the connections",
        $"is closed after {Constant("ConnectionBudget.TemporaryTime")}, or",
        $"or once it has sent nothing for {ConnectionLimits.Linger}",
        $"a GET has {ConnectionLimits.HalfCloseGrace} to finish");

    [Fact]
    public void The_limits_of_the_load_resources_are_current() => AssertCurrent(
        "docs/guide/capacity.md", "Why was I refused?",
        $"less {Fraction(Budget.RequestBytesMin + Budget.ReserveBytes, Budget.BytesMax)} of the budget",
        $"is closed after {Constant("ConnectionBudget.TemporaryTime")},",
        $"from {Fraction(Budget.RequestBytesMin, Budget.BytesMax)} of the budget",
        $"response above {Size(MemoryCosts.SmallPayloadBytes)} waits",
        $"not applied: {OfHeap(LogBytes(Heap))}, at most {LogBytes(HugeHeap) >> 20} MiB,",
        $"up to {Constant("LogWindow.OperationsMax") / Constant("LogWindow.OperationsMin")} that each",
        $"examine over {Constant("LogWindow.UnitsMeasured")} keys",
        $"Writes above {Size(Constant("Propose.SmallCommandBytes"))} wait",
        $"beyond {Constant("LogWindow.FreeWritesMax")} in flight",
        $"such as {Options(Heap).InboxMax} linearizable reads");

    [Theory]
    [InlineData("LoadResource", "docs/guide/capacity.md", "| Resource | What it holds |", 1)]
    [InlineData("MemoryUse", "docs/limits.md", "| Resource | Use |", 2)]
    public void A_table_has_exactly_the_values_of_its_enum(string type, string file, string header, int column)
    {
        var rows = Repository.Read(file).Split(header)[1].Split("\n\n")[0].Split('\n').Skip(2);
        var listed = rows.SelectMany(row => Regex.Matches(row.Split('|')[column], "`(.+?)`"))
            .Select(name => name.Groups[1].Value);

        Assert.Equal(Enum.GetNames(TypeNamed(type)).Select(name => name.ToLowerInvariant()).Order(), listed.Order());
    }

    private static NodeOptions Options(long heap) =>
        new() { Name = "n1", Node = 1, ClusterId = 1, DataPath = "unused", MemoryBytesMax = heap };

    private static long Share(string name, long heap = Heap) =>
        Member(Activator.CreateInstance(TypeNamed("MemoryShares"), heap, heap, false)!, name); // A struct is not null.

    private static long LogBytes(long heap) =>
        Member(Activator.CreateInstance(TypeNamed("LogWindow"), Options(heap), null)!, "_bytesMax"); // Nor is a class.

    private static long Headroom(long heap) => Member(new HeapHeadroom(heap, () => 0, _ => { }), "_headroomBytes");

    /// <summary>Finds how much a full collection must free, so that no connection is closed.</summary>
    private static long FreeBytesThatSuffice() => Enumerable.Range(1, 768).Select(mib => (long)mib << 20).First(free =>
    {
        var used = Heap;
        var headroom = new HeapHeadroom(
            Heap, () => used, generation => used = generation == GC.MaxGeneration ? Heap - free : Heap);
        return headroom.MakeRoom() == 0;
    });

    private static string OfHeap(long bytes) =>
        Heap % bytes == 0 ? $"*H*/{Heap / bytes}" : $"{Fraction(bytes, Heap)} of *H*";

    private static AuthRole RoleWith(int permissions) => new(
        "rolename", [.. Enumerable.Repeat(new KeyPermission(KeyAccess.Read, new byte[16], new byte[16]), permissions)]);

    private static long RoundedBytes(object owner) => ((long)Member(owner, "Bytes") + 50) / 100 * 100;
}
