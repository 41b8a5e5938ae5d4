using System.Net;
using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Text;
using Kvorum.Client;

namespace Kvorum.Harness.Bench;

/// <summary>Sends load to a running cluster over HTTP/1.1. Callers are assigned to endpoints round-robin.</summary>
internal sealed class RestTarget : AsyncTarget, IDisposable
{
    private readonly Uri[] _bases;
    private readonly byte[] _value;
    private readonly HttpClient _http;

    public RestTarget(
        IReadOnlyList<Uri> endpoints, SslClientAuthenticationOptions tls, NetworkCredential? login,
        BenchSettings settings)
        : base(settings.Keys)
    {
        _bases = [.. endpoints.Select(url => new Uri(url, "/v1/kv/"))];
        _value = KeyPreloader.Value(settings.ValueBytes);
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            SslOptions = tls,
            ConnectCallback = AddressRace.OpenAsync,
            MaxConnectionsPerServer = settings.Connections ?? settings.Clients.Max(),
        };
        _http = new HttpClient(handler) { Timeout = settings.CallTimeout };
        if (login is not null)
        {
            _http.DefaultRequestHeaders.Add("Authorization", Login.BasicOf(login.UserName, login.Password));
        }
    }

    public void Dispose() => _http.Dispose();

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    protected override async ValueTask CallAsync(LoadOperation operation, int caller, int key)
    {
        var isPut = operation is LoadOperation.Put;
        using var request = new HttpRequestMessage(
            isPut ? HttpMethod.Put : HttpMethod.Get,
            new Uri(
                _bases[caller % _bases.Length],
                Encoding.ASCII.GetString(Key(key).Span)
                    + (operation is LoadOperation.RangeLocal ? "?consistency=local" : "")));
        request.Content = isPut ? new ByteArrayContent(_value) : null;
        using var response = await _http.SendAsync(request).ConfigureAwait(false);
        var body = await response.Content.ReadAsByteArrayAsync().ConfigureAwait(false);
        if (response.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.Created or HttpStatusCode.NoContent))
        {
            var status = (int)response.StatusCode;
            throw new RestResponse(status, body).AccessError
                ?? (Exception)new HttpRequestException($"HTTP status {status}", null, response.StatusCode);
        }
    }
}
