using Kvorum.Node;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server;

/// <summary>Everything one request holds of the budget; all of it is released when the request ends.</summary>
/// <param name="timeout">The caller's own. A wait leaves a quarter of it to the rest of the request.</param>
internal sealed class RequestMemory(MemoryBudget budget, HttpContext http, MemoryUse use, TimeSpan? timeout = null)
    : IDisposable
{
    private long _fixedBytes;
    private long _keptBytes;
    private bool _isExempt;
    private Reservation? _body;
    private Reservation? _response;

    public MemoryBudget Budget => budget;

    /// <summary>Who is charged.</summary>
    public Tenant Tenant { get; private set; } = budget.Tenants.Anonymous;

    /// <summary>Null in an application's own web server.</summary>
    public OpenConnection? Connection => field ??= http.Features.Get<OpenConnection>();

    public MemoryUse Use => use;

    public bool IsStream => use.Pool() is Pool.Connections;

    public Reservation Response => _response ??= NewReservation(MemoryUse.Responses);

    public bool HoldsResponse => _response is { Bytes: > 0 };

    /// <summary>The request had an effect or has paid in advance, so its response is never refused.</summary>
    public bool MustRespond { get; set; }

    /// <summary>That of a REST request.</summary>
    public static RequestMemory Of(HttpContext http) => http.Features.GetRequiredFeature<RequestMemory>();

    /// <summary>Reserves the fixed cost. There is no queue: a waiting request would cost as much.</summary>
    public bool TryAdmit()
    {
        // Measuring takes time, and the headers of a few short requests do not matter.
        var headerBytes = IsStream || budget.BytesOf(use) > budget.ReserveBytes / 2 ? HeaderBytes(http.Request) : 0;
        var bytes = (IsStream ? MemoryCosts.StreamBytes : MemoryCosts.RequestBytes) + headerBytes;
        if (!budget.TryReserve(use, bytes, Tenant))
        {
            _isExempt = !IsStream && Connection?.TryExemptRequest() is true;
            if (!_isExempt)
            {
                return false;
            }

            budget.Overdraw(use, bytes, Tenant);
        }

        _fixedBytes = bytes;
        (IsStream ? Connection : null)?.AddKept(bytes);
        return true;
    }

    /// <summary>The failure of a request that is not admitted.</summary>
    public OverloadedException Refuse()
    {
        (IsStream ? Connection : null)?.Buffers.CountRefusedStream(budget.Time);
        return budget.Refuse(use);
    }

    /// <summary>Before a stream or a watcher allocates its memory.</summary>
    /// <exception cref="OverloadedException">History did not give way in time.</exception>
    public async Task WaitForHistoryAsync(CancellationToken cancel)
    {
        if (!await budget.WaitForHistoryAsync(Tenant, budget.WaitMax, cancel).ConfigureAwait(false))
        {
            throw budget.Refuse(use);
        }
    }

    /// <summary>Changes who is charged, except for a body or response that has been reserved for already.</summary>
    public void MoveTo(Tenant tenant)
    {
        if (_fixedBytes + _keptBytes > 0)
        {
            Tenant.Add(use, -_fixedBytes);
            Tenant.Add(MemoryUse.Streams, -_keptBytes);
            tenant.Add(use, _fixedBytes);
            tenant.Add(MemoryUse.Streams, _keptBytes);
        }

        Tenant = tenant;
    }

    /// <summary>Reserves for a body or message that is about to be read.</summary>
    /// <exception cref="OverloadedException">The memory did not become free in time.</exception>
    public ValueTask ReserveBodyAsync(long length, int copies)
    {
        if (length * copies <= MemoryCosts.IncludedBytes)
        {
            return default;
        }

        _body ??= NewReservation(MemoryUse.Bodies);
        if (_body.TryGrow(length * copies))
        {
            return default;
        }

        var buffered = HttpProtocol.IsHttp2(http.Request.Protocol)
            ? Budget.StreamWindowBytes
            : 2 * ServerLimits.SocketBufferBytes;
        return _body.GrowAsync(length * copies, Math.Min(length, buffered), http.RequestAborted);
    }

    /// <summary>
    /// The same while the length is unknown: a body that outgrows a small reservation takes the largest one in a single
    /// step, so that no request waits with half of a large body in memory. A raised request limit is a second step.
    /// </summary>
    public ValueTask ReserveOpenBodyAsync(long received, long lengthMax, int copies)
    {
        var usual = RequestLimits.Default.JsonBytes;
        var step = received <= usual ? usual : Math.Max(received, Budget.ReservationBytesMax / copies);
        var isSmall = received * copies <= MemoryCosts.SmallPayloadBytes;
        return ReserveBodyAsync(isSmall ? received : Math.Min(lengthMax, step), copies);
    }

    public void ShrinkBody(long bytes) => _body?.Shrink(bytes);

    /// <summary>Counts a response that exists already, and therefore cannot wait.</summary>
    /// <exception cref="KvorumException">It does not fit, and the request had no effect.</exception>
    public void RequireResponse(long bytes)
    {
        if (bytes > MemoryCosts.IncludedBytes && !Response.TryGrow(bytes))
        {
            Response.Overdraw(MustRespond ? bytes : throw Response.Refuse(bytes));
        }
    }

    /// <summary>Reserves for a response that stays in the web server's buffers after its request has ended.</summary>
    /// <param name="bytes">With its framing.</param>
    /// <returns>False if the request must wait until its response has been read.</returns>
    public bool TryBufferResponse(int bytes) => bytes <= MemoryCosts.IncludedBytes
        || (bytes <= ServerLimits.SliceBytes && Connection?.Buffers.HasRoom is true && Response.TryGrow(bytes));

    public void ReleaseResponse() => _response?.Shrink(0);

    /// <summary>Reserves memory that a stream keeps without a time limit.</summary>
    public bool TryKeep(long bytes)
    {
        var isReserved = Budget.TryReserve(MemoryUse.Streams, bytes, Tenant);
        AddKept(isReserved ? bytes : 0);
        return isReserved;
    }

    /// <exception cref="OverloadedException">Streams keep too much.</exception>
    public void Keep(long bytes)
    {
        if (bytes > 0 && !TryKeep(bytes))
        {
            throw Budget.Refuse(MemoryUse.Streams);
        }
    }

    /// <summary>Counts the body as kept, so that a call that waits for hours does not hold up large writes.</summary>
    public void KeepBody()
    {
        Keep(_body?.Bytes ?? 0);
        ShrinkBody(0);
    }

    /// <summary>Keeps memory whatever the budget holds.</summary>
    public void Overdraw(long bytes)
    {
        AddKept(bytes);
        Budget.Overdraw(MemoryUse.Streams, bytes, Tenant);
    }

    public void ReleaseKept(long bytes)
    {
        AddKept(-bytes);
        Budget.Release(MemoryUse.Streams, bytes, Tenant);
    }

    /// <summary>The deadline for the rest of the body; null while nothing is reserved for it.</summary>
    public TransferDeadline? BeginReceiving() =>
        _body is { Bytes: > 0 } ? new TransferDeadline(Budget, http, Tenant, MemoryUse.Bodies) : null;

    /// <summary>The deadline for reading the response; null while nothing is reserved for it.</summary>
    public TransferDeadline? BeginSending() => HoldsResponse || _body is { Bytes: > 0 }
        ? new TransferDeadline(Budget, http, Tenant, MemoryUse.Responses)
        : null;

    public void Dispose()
    {
        _body?.Close();
        _response?.Close();
        if (_keptBytes > 0)
        {
            ReleaseKept(_keptBytes);
        }

        if (_fixedBytes > 0)
        {
            (IsStream ? Connection : null)?.AddKept(-_fixedBytes);
            budget.Release(use, _fixedBytes, Tenant);
        }

        (_isExempt ? Connection : null)?.EndExemptRequest();
        (_fixedBytes, _isExempt) = (0, false);
    }

    private static long HeaderBytes(HttpRequest request)
    {
        // The target is held raw and decoded.
        var characters = 2L * ((request.Path.Value?.Length ?? 0) + (request.QueryString.Value?.Length ?? 0));
        foreach (var (name, values) in request.Headers)
        {
            foreach (var value in values)
            {
                characters += name.Length + (value?.Length ?? 0);
            }
        }

        return characters * sizeof(char);
    }

    private Reservation NewReservation(MemoryUse largeUse) =>
        new(budget, largeUse, Tenant, timeout / 4 * 3 is { } own && own < budget.WaitMax ? own : budget.WaitMax);

    private void AddKept(long bytes)
    {
        _keptBytes += bytes;
        Connection?.AddKept(bytes);
    }
}
