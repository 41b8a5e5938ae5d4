using Kvorum.Node;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Load;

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
    /// Tries to reserve the fixed amount of memory that every request needs. It never waits, because a waiting request
    /// would itself occupy that much memory.
    /// </summary>
    public bool TryAdmit()
    {
        // Include the size of the headers only for a stream, or when requests already use much memory. Measuring the
        // headers takes time, and their size is negligible for a few short-lived requests.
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

    /// <summary>
    /// If necessary, waits until an automatic compaction of the store's history has freed memory. Call it before a
    /// stream or watcher allocates memory.
    /// </summary>
    /// <exception cref="OverloadedException">The memory was not freed in time.</exception>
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
    /// Reserves memory for a request body of unknown length. While the body is small, only the received size is
    /// reserved. Once it is larger, the maximum body size is reserved at once, so that a request never waits for memory
    /// while it holds half of a large body. If the size limit is configured above its default, the default is reserved
    /// first, and the rest only if the body exceeds it.
    /// </summary>
    public ValueTask ReserveOpenBodyAsync(long received, long lengthMax, int copies)
    {
        var usual = RequestLimits.Default.JsonBytes;
        var step = received <= usual ? usual : Math.Max(received, Budget.ReservationBytesMax / copies);
        var isSmall = received * copies <= MemoryCosts.SmallPayloadBytes;
        return ReserveBodyAsync(isSmall ? received : Math.Min(lengthMax, step), copies);
    }

    public void ShrinkBody(long bytes) => _body?.Shrink(bytes);

    /// <summary>
    /// Reserves memory for a response that is already built, without waiting. If the memory is not available and
    /// <c>MustRespond</c> is set, the budget is exceeded.
    /// </summary>
    /// <exception cref="KvorumException">The response does not fit, and the request had no effect.</exception>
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
    /// <returns>
    /// False if the response cannot stay buffered, so the request must not end until the client has read it.
    /// </returns>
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
    /// Charges the body's memory to the budget for streams instead of the budget for request bodies. A call that waits
    /// for hours then does not hold memory that large writes need.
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
