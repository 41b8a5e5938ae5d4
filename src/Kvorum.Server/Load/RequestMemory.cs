using Kvorum.Node;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server;

/// <summary>Tracks one request's reservations in the memory budget, and releases them when the request ends.</summary>
/// <param name="timeout">The client's timeout. A wait for memory may use three quarters of it.</param>
internal sealed class RequestMemory(MemoryBudget budget, HttpContext http, MemoryUse use, TimeSpan? timeout = null)
    : IDisposable
{
    private long _fixedBytes;
    private long _keptBytes;
    private bool _isExempt;
    private Reservation? _body;
    private Reservation? _response;

    public MemoryBudget Budget => budget;

    /// <summary>The tenant that is charged for the request.</summary>
    public Tenant Tenant { get; private set; } = budget.Tenants.Anonymous;

    /// <summary>The request's connection; null when the node runs in an application's own web server.</summary>
    public OpenConnection? Connection => field ??= http.Features.Get<OpenConnection>();

    public MemoryUse Use => use;

    public bool IsStream => use.Pool() is Pool.Connections;

    public Reservation Response => _response ??= NewReservation(MemoryUse.Responses);

    public bool HoldsResponse => _response is { Bytes: > 0 };

    /// <summary>
    /// Whether the response must not be refused, because the request had an effect or reserved memory in advance.
    /// </summary>
    public bool MustRespond { get; set; }

    /// <summary>Returns the instance attached to a REST request.</summary>
    public static RequestMemory Of(HttpContext http) => http.Features.GetRequiredFeature<RequestMemory>();

    /// <summary>
    /// Reserves the request's fixed cost. It never waits, because a waiting request would use as much memory.
    /// </summary>
    public bool TryAdmit()
    {
        // Count the headers only for a stream or when many requests are in flight. Measuring them takes time, and the
        // headers of a few short requests do not matter.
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

    /// <summary>Counts the refusal of a request that was not admitted, and returns the exception to throw.</summary>
    public OverloadedException Refuse()
    {
        (IsStream ? Connection : null)?.Buffers.CountRefusedStream(budget.Time);
        return budget.Refuse(use);
    }

    /// <summary>Waits for history to be trimmed, if necessary, before a stream or watcher allocates memory.</summary>
    /// <exception cref="OverloadedException">History was not trimmed in time.</exception>
    public async Task WaitForHistoryAsync(CancellationToken cancel)
    {
        if (!await budget.WaitForHistoryAsync(Tenant, budget.WaitMax, cancel).ConfigureAwait(false))
        {
            throw budget.Refuse(use);
        }
    }

    /// <summary>Charges the request to another tenant. Existing body and response reservations do not move.</summary>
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

    /// <summary>Reserves memory for a body or message that is about to be read.</summary>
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
    /// Reserves memory for a body of unknown length. A body that outgrows a small reservation reserves the maximum in
    /// one step, so that no request waits with half of a large body in memory. If the request limit has been raised,
    /// growing beyond the default limit is a second step.
    /// </summary>
    public ValueTask ReserveOpenBodyAsync(long received, long lengthMax, int copies)
    {
        var usual = RequestLimits.Default.JsonBytes;
        var step = received <= usual ? usual : Math.Max(received, Budget.ReservationBytesMax / copies);
        var isSmall = received * copies <= MemoryCosts.SmallPayloadBytes;
        return ReserveBodyAsync(isSmall ? received : Math.Min(lengthMax, step), copies);
    }

    public void ShrinkBody(long bytes) => _body?.Shrink(bytes);

    /// <summary>Reserves memory for a response that is already built, and therefore cannot wait.</summary>
    /// <exception cref="KvorumException">It does not fit, and the request had no effect.</exception>
    public void RequireResponse(long bytes)
    {
        if (bytes > MemoryCosts.IncludedBytes && !Response.TryGrow(bytes))
        {
            Response.Overdraw(MustRespond ? bytes : throw Response.Refuse(bytes));
        }
    }

    /// <summary>
    /// Reserves memory for a response that stays in the web server's buffers after its request has ended.
    /// </summary>
    /// <param name="bytes">The size of the response, including its framing.</param>
    /// <returns>False if the request must wait until its response has been read.</returns>
    public bool TryBufferResponse(int bytes) => bytes <= MemoryCosts.IncludedBytes
        || (bytes <= ServerLimits.SliceBytes && Connection?.Buffers.HasSpace is true && Response.TryGrow(bytes));

    public void ReleaseResponse() => _response?.Shrink(0);

    /// <summary>Reserves memory that a stream keeps without a time limit.</summary>
    public bool TryKeep(long bytes)
    {
        var isReserved = Budget.TryReserve(MemoryUse.Streams, bytes, Tenant);
        AddKept(isReserved ? bytes : 0);
        return isReserved;
    }

    /// <exception cref="OverloadedException">The budget for streams is exhausted.</exception>
    public void Keep(long bytes)
    {
        if (bytes > 0 && !TryKeep(bytes))
        {
            throw Budget.Refuse(MemoryUse.Streams);
        }
    }

    /// <summary>
    /// Moves the body's reservation to the budget for streams, so that a call that waits for hours does not block large
    /// writes.
    /// </summary>
    public void KeepBody()
    {
        Keep(_body?.Bytes ?? 0);
        ShrinkBody(0);
    }

    /// <summary>Reserves memory for a stream even if that exceeds the budget.</summary>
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

    /// <summary>
    /// Starts the deadline for the client to send the rest of the body; null if no memory is reserved for the body.
    /// </summary>
    public TransferDeadline? BeginReceiving() =>
        _body is { Bytes: > 0 } ? new TransferDeadline(Budget, http, Tenant, MemoryUse.Bodies) : null;

    /// <summary>
    /// Starts the deadline for the client to read the response; null if no memory is reserved for the body or the
    /// response.
    /// </summary>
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
        _fixedBytes = 0;
        _isExempt = false;
    }

    private static long HeaderBytes(HttpRequest request)
    {
        // The path and query count twice, because Kestrel keeps both the raw and the decoded form.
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
