using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Server.Api.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Validates etcd requests and converts them to commands and queries. Converts results to etcd responses.
/// </summary>
internal static class EtcdMapping
{
    public static RangeQuery ToQuery(V3.RangeRequest request)
    {
        CheckKey(request.Key);
        if ((uint)request.SortOrder > (uint)SortOrder.Descend || (uint)request.SortTarget > (uint)SortTarget.Value)
        {
            throw EtcdErrors.InvalidSort();
        }

        return new RangeQuery(request.Key.Memory, request.RangeEnd.Memory)
        {
            AtRevision = request.Revision,
            Limit = request.Limit,
            SortOrder = (SortOrder)request.SortOrder,
            SortTarget = (SortTarget)request.SortTarget,
            KeysOnly = request.KeysOnly,
            CountOnly = request.CountOnly,
            ModRevisionMin = request.MinModRevision,
            ModRevisionMax = request.MaxModRevision,
            CreateRevisionMin = request.MinCreateRevision,
            CreateRevisionMax = request.MaxCreateRevision,
        };
    }

    public static Put ToPut(V3.PutRequest request)
    {
        CheckKey(request.Key);
        if (request.IgnoreValue && !request.Value.IsEmpty)
        {
            throw EtcdErrors.ValueProvided();
        }

        if (request.IgnoreLease && request.Lease != 0)
        {
            throw EtcdErrors.LeaseProvided();
        }

        return new Put(request.Key.Memory, request.Value.Memory)
        {
            Lease = request.Lease,
            ReturnPrevious = request.PrevKv,
            KeepsValue = request.IgnoreValue,
            KeepsLease = request.IgnoreLease,
        };
    }

    public static DeleteRange ToDeleteRange(V3.DeleteRangeRequest request)
    {
        CheckKey(request.Key);
        return new DeleteRange(request.Key.Memory, request.RangeEnd.Memory) { ReturnPrevious = request.PrevKv };
    }

    public static Txn ToTxn(V3.TxnRequest request, int operationsMax = Txn.OperationsMax)
    {
        var txn = ToTxn(request, operationsMax, depth: 1);
        return CommandValidation.HasDuplicateKey(txn) ? throw EtcdErrors.DuplicateKey() : txn;
    }

    /// <summary>
    /// Whether a transaction can be served by a local read. It must contain at least one range request, and all of its
    /// operations, including those of nested transactions, must be serializable range requests.
    /// </summary>
    public static bool IsSerializable(V3.TxnRequest request)
    {
        var ranges = 0;
        return IsSerializable(request, ref ranges) && ranges > 0;
    }

    public static V3.KeyValue ToPb(KeyValue row) => new()
    {
        Key = UnsafeByteOperations.UnsafeWrap(row.Key),
        Value = UnsafeByteOperations.UnsafeWrap(row.Value),
        CreateRevision = row.CreateRevision,
        ModRevision = row.ModRevision,
        Version = row.Version,
        Lease = row.Lease,
    };

    public static V3.RangeResponse ToPb(RangeResult result, V3.ResponseHeader header)
    {
        var response = new V3.RangeResponse { Header = header, Count = result.Count, More = result.HasMore };
        foreach (var row in result.Rows)
        {
            response.Kvs.Add(ToPb(row));
        }

        return response;
    }

    public static V3.PutResponse ToPutResponse(in CommandResult result, V3.ResponseHeader header)
    {
        var response = new V3.PutResponse { Header = header };
        if (result.Detail is KeyValue previous)
        {
            response.PrevKv = ToPb(previous);
        }

        return response;
    }

    public static V3.DeleteRangeResponse ToDeleteResponse(in CommandResult result, V3.ResponseHeader header)
    {
        var response = new V3.DeleteRangeResponse { Header = header, Deleted = result.Count };
        if (result.Detail is KeyValue[] previous)
        {
            foreach (var row in previous)
            {
                response.PrevKvs.Add(ToPb(row));
            }
        }

        return response;
    }

    /// <param name="request">Determines the type of each operation's response.</param>
    public static V3.TxnResponse ToTxnResponse(
        in CommandResult result, V3.TxnRequest request, V3.ResponseHeader header)
    {
        var response = new V3.TxnResponse { Header = header };
        if (result.Detail is not TxnResult done)
        {
            return response;
        }

        response.Succeeded = done.Succeeded;
        var branch = done.Succeeded ? request.Success : request.Failure;
        for (var i = 0; i < done.Results.Count && i < branch.Count; i++)
        {
            response.Responses.Add(ToPb(done.Results[i], branch[i]));
        }

        return response;
    }

    private static V3.ResponseOp ToPb(object result, V3.RequestOp operation)
    {
        // A nested response's header has only the revision. It must be present, because clients read it.
        var header = new V3.ResponseHeader { Revision = RevisionOf(result) };
        return (operation.RequestCase, result) switch
        {
            (V3.RequestOp.RequestOneofCase.RequestRange, RangeResult range) =>
                new V3.ResponseOp { ResponseRange = ToPb(range, header) },
            (V3.RequestOp.RequestOneofCase.RequestPut, CommandResult put) =>
                new V3.ResponseOp { ResponsePut = ToPutResponse(put, header) },
            (V3.RequestOp.RequestOneofCase.RequestDeleteRange, CommandResult delete) =>
                new V3.ResponseOp { ResponseDeleteRange = ToDeleteResponse(delete, header) },
            (V3.RequestOp.RequestOneofCase.RequestTxn, CommandResult txn) =>
                new V3.ResponseOp
                {
                    ResponseTxn = ToTxnResponse(txn, operation.RequestTxn, header),
                },
            _ => throw new InvalidOperationException("A transaction operation returned the wrong result type."),
        };
    }

    private static bool IsSerializable(V3.TxnRequest request, ref int ranges)
    {
        foreach (var operation in request.Success.Concat(request.Failure))
        {
            if (operation.RequestTxn is { } nested)
            {
                if (!IsSerializable(nested, ref ranges))
                {
                    return false;
                }
            }
            else if (operation.RequestRange is { Serializable: true })
            {
                ranges++;
            }
            else
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Returns the revision at which an operation ran. Operations before the first write report the previous revision,
    /// and a nested transaction reports 0.
    /// </summary>
    private static long RevisionOf(object result) => result switch
    {
        RangeResult range => range.Revision,
        CommandResult { Detail: not TxnResult } done => done.Revision,
        _ => 0,
    };

    private static Txn ToTxn(V3.TxnRequest request, int operationsMax, int depth)
    {
        var operations = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (operations > operationsMax || depth > Txn.DepthMax)
        {
            throw operations > operationsMax ? EtcdErrors.TooManyOperations() : EtcdErrors.NestedTooDeeply();
        }

        var compares = new Compare[request.Compare.Count];
        for (var i = 0; i < compares.Length; i++)
        {
            compares[i] = ToCompare(request.Compare[i]);
        }

        var left = operationsMax - operations;
        return new Txn(
            compares, ToBranch(request.Success, left, depth), ToBranch(request.Failure, left, depth));
    }

    private static TxnOperation[] ToBranch(
        Google.Protobuf.Collections.RepeatedField<V3.RequestOp> branch, int nestedOperationsMax, int depth)
    {
        var operations = new TxnOperation[branch.Count];
        for (var i = 0; i < operations.Length; i++)
        {
            var operation = branch[i];
            operations[i] = operation.RequestCase switch
            {
                V3.RequestOp.RequestOneofCase.RequestRange =>
                    new TxnOperation { Range = ToQuery(operation.RequestRange) },
                V3.RequestOp.RequestOneofCase.RequestPut => new TxnOperation { Put = ToPut(operation.RequestPut) },
                V3.RequestOp.RequestOneofCase.RequestDeleteRange =>
                    new TxnOperation { DeleteRange = ToDeleteRange(operation.RequestDeleteRange) },
                V3.RequestOp.RequestOneofCase.RequestTxn =>
                    new TxnOperation { Txn = ToTxn(operation.RequestTxn, nestedOperationsMax, depth + 1) },
                _ => throw EtcdErrors.KeyNotFound(),
            };
        }

        return operations;
    }

    private static Compare ToCompare(V3.Compare compare)
    {
        CheckKey(compare.Key);
        var comparison = (CompareOperator)compare.Result;
        var target = (CompareTarget)compare.Target;
        if (comparison > CompareOperator.NotEqual || target > CompareTarget.Lease)
        {
            throw new ArgumentException(
                $"compare: expected a result of 0 to 3 and a target of 0 to 4, found {(int)compare.Result} and "
                + $"{(int)compare.Target}");
        }

        // As in etcd, an unset field compares as 0 or empty, even if another field of the oneof is set.
        return new Compare(compare.Key.Memory, target, comparison)
        {
            RangeEnd = compare.RangeEnd.Memory,
            Value = compare.Value.Memory,
            Number = target switch
            {
                CompareTarget.Version => compare.Version,
                CompareTarget.CreateRevision => compare.CreateRevision,
                CompareTarget.ModRevision => compare.ModRevision,
                CompareTarget.Lease => compare.Lease,
                _ => 0,
            },
        };
    }

    private static void CheckKey(ByteString key)
    {
        if (key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey();
        }
    }
}
