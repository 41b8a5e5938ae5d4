using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>Buffers a response body, so that its length is known before it is sent.</summary>
/// <param name="memory">
/// The request's memory reservation, which is then grown along with the body. Pass it for bodies that can be many
/// megabytes.
/// </param>
internal sealed class ResponseBuffer(RequestMemory? memory = null) : IBufferWriter<byte>, IDisposable
{
    /// <summary>
    /// Does not escape HTML characters in JSON. That is safe, because every response has the header
    /// "X-Content-Type-Options: nosniff", so browsers do not treat it as HTML.
    /// </summary>
    private static readonly JsonWriterOptions JsonOptions = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        SkipValidation = true,
    };

    /// <summary>
    /// The completed segments before the current buffer. They are allocated rather than rented, because the array pool
    /// would retain them all afterwards.
    /// </summary>
    private List<ReadOnlyMemory<byte>>? _full;

    private long _fullBytes;
    private byte[] _bytes = LargeArray.Rent(1024);
    private int _length;

    /// <summary>
    /// Sends a body that is already in memory, without making the web server buffer a second copy of it.
    /// </summary>
    public static ValueTask WriteAsync(HttpContext http, ReadOnlyMemory<byte> body) => WriteAsync(http, null, body);

    public byte[] ToArray() => [.. (_full ?? []).SelectMany(part => part.ToArray()), .. _bytes.AsSpan(0, _length)];

    public Utf8JsonWriter OpenJson() => new(this, JsonOptions);

    public void Advance(int count) => _length += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(sizeHint);
        return _bytes.AsMemory(_length);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Reserve(sizeHint);
        return _bytes.AsSpan(_length);
    }

    /// <summary>Sends everything written as the whole body.</summary>
    public ValueTask SendAsync(HttpContext http, int status, string contentType)
    {
        if (_full is not null && http.Features.Get<RequestMemory>() is { } request)
        {
            request.MustRespond |= memory is null && !HttpMethods.IsGet(http.Request.Method)
                && !HttpMethods.IsHead(http.Request.Method);
            request.RequireResponse(_fullBytes + _length);
        }

        var response = http.Response;
        response.StatusCode = status;
        response.ContentType = contentType;
        response.ContentLength = _fullBytes + _length;
        return WriteAsync(http, _full, _bytes.AsMemory(0, _length));
    }

    public void Dispose()
    {
        if (_bytes.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_bytes);
            _bytes = [];
            _length = 0;
        }
    }

    private static async ValueTask WriteAsync(
        HttpContext http, List<ReadOnlyMemory<byte>>? first, ReadOnlyMemory<byte> last)
    {
        using var deadline = http.Features.Get<RequestMemory>()?.BeginSending();
        for (var i = 0; i <= (first?.Count ?? 0); i++)
        {
            var rest = i < first?.Count ? first[i] : last;
            while (!rest.IsEmpty)
            {
                var length = Math.Min(rest.Length, ServerLimits.SliceBytes);
                deadline?.Extend(length);
                await http.Response.BodyWriter.WriteAsync(rest[..length], http.RequestAborted).ConfigureAwait(false);
                rest = rest[length..];
            }
        }
    }

    private void Reserve(int sizeHint)
    {
        sizeHint = Math.Max(sizeHint, 256);
        if (_bytes.Length - _length >= sizeHint)
        {
            return;
        }

        memory?.RequireResponse(_fullBytes + _length + sizeHint);
        if (_length >= ServerLimits.SliceBytes / 2)
        {
            (_full ??= []).Add(_bytes.AsSpan(0, _length).ToArray());
            _fullBytes += _length;
            _length = 0;
        }

        if (_bytes.Length - _length < sizeHint)
        {
            var larger = LargeArray.Rent(_length + sizeHint);
            _bytes.AsSpan(0, _length).CopyTo(larger);
            ArrayPool<byte>.Shared.Return(_bytes);
            _bytes = larger;
        }
    }
}
