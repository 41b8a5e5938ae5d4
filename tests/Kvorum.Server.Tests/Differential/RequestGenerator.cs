using Google.Protobuf;
using Kvorum.Harness.Verify;
using Kvorum.Protocol.Etcd;
using static Kvorum.Server.Tests.Etcd.EtcdClient;
using SortOrder = Kvorum.Protocol.Etcd.RangeRequest.Types.SortOrder;
using SortTarget = Kvorum.Protocol.Etcd.RangeRequest.Types.SortTarget;

namespace Kvorum.Server.Tests.Differential;

/// <summary>
/// Draws sequences of requests from a seed: few keys, values and leases, so that requests meet, and much that is at the
/// edge of what is legal or beyond it.
/// </summary>
/// <remarks>
/// What it leaves out, because etcd 3.4 and Kvorum would go on from different states, stands in
/// docs/etcd-compatibility.md, "What differs": numbers that no enumeration has (some end the process of etcd), open
/// ranges deleted in a transaction, watching from below revision 0, watchers numbered −1, a limit on rows in no order.
/// </remarks>
internal sealed class RequestGenerator(int seed)
{
    private const int WatchersMax = 6;

    /// <summary>The keys and values of one request. The two servers count its other fields differently.</summary>
    private const int PayloadBytesMax = Kv.KvLimits.ValueBytesMax - 4096;

    private static readonly string[] Keys = ["a", "b", "c", "ab", "b\0", "b\xFF", "\0", "\xFF", "\xFF\xFF"];
    private static readonly string[] Values = ["", "x", "y", "x\0", "10", "9"];
    private static readonly long[] Leases = [1, 2, 3, 7587, long.MaxValue, -5];
    private static readonly long[] Ttls = [-1, 0, 1, 3, 600, 1000, 9_000_000_000, 9_000_000_001, long.MaxValue];

    private static readonly ByteString OpenEnd = Bytes("\0");

    private readonly Random _random = new(seed);

    /// <summary>Every fourth sequence also has keys and values of all sizes.</summary>
    private readonly bool _isSized = seed % 4 == 0;

    private int _longKeyBytes;
    private int _bytesLeft;
    private int _writes;
    private int _watchers;

    public IReadOnlyList<IMessage> Sequence(int length)
    {
        _writes = 0;
        _watchers = 0;
        _longKeyBytes = _isSized ? SizeScale.Draw(_random, 1, Kv.KvLimits.KeyBytesMax) : 0;
        return [.. Enumerable.Range(0, length).Select(_ =>
        {
            _bytesLeft = PayloadBytesMax;
            return Next();
        })];
    }

    private IMessage Next() => _random.Next(100) switch
    {
        < 30 => Put(),
        < 50 => Range(),
        < 60 => Delete(),
        < 75 => Txn(depth: 1),
        < 77 => Compaction(),
        < 81 => new LeaseGrantRequest { ID = Rarely(10) ? 0 : OneOf(Leases), TTL = Rarely(3) ? OneOf(Ttls) : 5000 },
        < 83 => new LeaseRevokeRequest { ID = Lease() },
        < 86 => new LeaseTimeToLiveRequest { ID = Lease(), Keys = Half() },
        < 87 => new LeaseLeasesRequest(),
        < 90 => new LeaseKeepAliveRequest { ID = Lease() },
        _ => Watch(),
    };

    private PutRequest Put()
    {
        _writes++;
        var keepsValue = Rarely(8);
        var keepsLease = Rarely(8);
        return new PutRequest
        {
            Key = Key(),
            Value = keepsValue && !Rarely(6) ? ByteString.Empty : Value(),
            Lease = (keepsLease && !Rarely(6)) || !Rarely(4) ? 0 : Lease(),
            PrevKv = Half(),
            IgnoreValue = keepsValue,
            IgnoreLease = keepsLease,
        };
    }

    private DeleteRangeRequest Delete(bool isInTxn = false)
    {
        _writes++;
        var end = Rarely(3) ? End() : ByteString.Empty; // Else there would be few keys most of the time.
        return new DeleteRangeRequest
        {
            Key = Key(),
            RangeEnd = isInTxn && end == OpenEnd ? ByteString.Empty : end,
            PrevKv = Half(),
        };
    }

    private RangeRequest Range()
    {
        var range = new RangeRequest
        {
            Key = Key(),
            RangeEnd = End(),
            Limit = Rarely(3) ? _random.Next(-1, 5) : 0,
            Revision = Rarely(3) ? Revision() : 0,
            Serializable = Rarely(4),
            KeysOnly = Rarely(5),
            CountOnly = Rarely(8),
        };
        if (Rarely(3))
        {
            range.SortTarget = (SortTarget)_random.Next(5);
            var hasOrder = range.SortTarget is not SortTarget.Key && range.Limit > 0;
            range.SortOrder = (SortOrder)_random.Next(hasOrder ? 1 : 0, 3);
        }

        if (Rarely(5))
        {
            range.MinModRevision = Half() ? Revision() : 0;
            range.MaxModRevision = Half() ? Revision() : 0;
            range.MinCreateRevision = Half() ? Revision() : 0;
            range.MaxCreateRevision = Half() ? Revision() : 0;
        }

        return range;
    }

    private TxnRequest Txn(int depth)
    {
        var txn = new TxnRequest();
        txn.Compare.Add(Some(3, Compare));
        txn.Success.Add(Some(4, () => Operation(depth)));
        txn.Failure.Add(Some(4, () => Operation(depth)));
        if (!_isSized && Rarely(60))
        {
            var count = _random.Next(124, 131);
            txn.Success.Add(Enumerable.Range(0, count).Select(_ => new RequestOp { RequestRange = Range() }));
        }

        return txn;
    }

    private RequestOp Operation(int depth) => _random.Next(40) switch
    {
        0 => new RequestOp(),
        < 16 => new RequestOp { RequestPut = Put() },
        < 26 => new RequestOp { RequestRange = Range() },
        < 34 => new RequestOp { RequestDeleteRange = Delete(isInTxn: true) },
        _ => depth < 4 ? new RequestOp { RequestTxn = Txn(depth + 1) } : new RequestOp { RequestRange = Range() },
    };

    private Compare Compare()
    {
        var compare = new Compare
        {
            Key = Key(),
            RangeEnd = Rarely(3) ? End() : ByteString.Empty,
            Result = (Compare.Types.CompareResult)_random.Next(4),
            Target = (Compare.Types.CompareTarget)_random.Next(5),
        };

        // Now and then the union has another part than the target asks for, or none.
        switch (Rarely(15) ? _random.Next(6) : (int)compare.Target)
        {
            case 0: compare.Version = _random.Next(0, 4); break;
            case 1: compare.CreateRevision = Half() ? 0 : Revision(); break;
            case 2: compare.ModRevision = Half() ? 0 : Revision(); break;
            case 3: compare.Value = Bytes(OneOf(Values)); break;
            case 4: compare.Lease = Half() ? 0 : Lease(); break;
            default: break;
        }

        return compare;
    }

    private CompactionRequest Compaction() => new() { Revision = Revision(), Physical = Half() };

    private WatchRequest Watch()
    {
        var kind = _random.Next(10);
        if (kind == 0)
        {
            return Rarely(3) ? new WatchRequest() : new WatchRequest { ProgressRequest = new WatchProgressRequest() };
        }

        if (kind < 3 || _watchers >= WatchersMax)
        {
            return new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = _random.Next(-1, 8) } };
        }

        _watchers++;
        var create = new WatchCreateRequest
        {
            Key = Rarely(10) ? ByteString.Empty : Key(),
            RangeEnd = End(),
            StartRevision = Half() ? Math.Max(0, Revision()) : 0,
            PrevKv = Half(),
            WatchId = Rarely(4) ? _random.Next(8) : 0,
            Fragment = Rarely(4),
            ProgressNotify = Rarely(4),
        };
        var filter = (WatchCreateRequest.Types.FilterType)_random.Next(2);
        create.Filters.Add(Some(2, () => filter).Where(_ => Rarely(3))); // With both it would never hear anything.
        return new WatchRequest { CreateRequest = create };
    }

    /// <summary>From before the sequence to after what it wrote, and a few that mean something else.</summary>
    private long Revision() => _random.Next(12) switch
    {
        0 => -1,
        1 => 0,
        2 => 1,
        3 => long.MaxValue,
        _ => MessageTree.FromOrigin(_random.Next(-2, _writes + 3)),
    };

    private long Lease() => Rarely(10) ? _random.Next(0, 9) : OneOf(Leases);

    private ByteString Key() => Rarely(100) ? ByteString.Empty
        : _isSized && Rarely(8) && Takes(_longKeyBytes) ? Bytes(new string('b', _longKeyBytes))
        : Bytes(OneOf(Keys));

    private ByteString Value()
    {
        if (!_isSized || Half() || SizeScale.Draw(_random, 1, PayloadBytesMax) is var size && !Takes(size))
        {
            return Bytes(OneOf(Values));
        }

        var value = new byte[size];
        _random.NextBytes(value);
        return ByteString.CopyFrom(value);
    }

    private bool Takes(int bytes) => (_bytesLeft -= bytes) >= 0;

    private ByteString End() => _random.Next(6) switch
    {
        < 3 => ByteString.Empty,
        3 => OpenEnd,
        _ => Bytes(OneOf(Keys)),
    };

    private IEnumerable<T> Some<T>(int countMax, Func<T> next) =>
        Enumerable.Range(0, _random.Next(countMax + 1)).Select(_ => next());

    private T OneOf<T>(T[] choices) => choices[_random.Next(choices.Length)];

    private bool Half() => _random.Next(2) == 0;

    /// <summary>True once in so many times.</summary>
    private bool Rarely(int times) => _random.Next(times) == 0;
}
