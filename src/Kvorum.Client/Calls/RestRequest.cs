using System.Text;
using System.Text.Json.Nodes;

namespace Kvorum.Client;

/// <summary>A request to Kvorum's HTTP API, for features that etcd's API lacks.</summary>
internal sealed record RestRequest(HttpMethod Method, string PathAndQuery, JsonNode? Body = null)
{
    /// <summary>Marks a write, and keeps a retry from applying it twice.</summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>Nodes do not deduplicate this write, so it is not sent again once it may have been applied.</summary>
    public bool IsSentOnce { get; init; }

    /// <summary>A binary body, in place of <see cref="Body"/>.</summary>
    public byte[]? Content { get; init; }

    public static RestRequest Get(string pathAndQuery) => new(HttpMethod.Get, pathAndQuery);

    public static RestRequest Write(HttpMethod method, string path, JsonNode? body) =>
        new(method, path, body) { IdempotencyKey = Guid.NewGuid().ToString("N") };

    public HttpRequestMessage ToMessage(Uri endpoint)
    {
        // A segment such as ".." is a name and must reach the node unchanged.
        var verbatim = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        var url = new Uri(endpoint.GetLeftPart(UriPartial.Authority) + PathAndQuery, verbatim);
        var message = new HttpRequestMessage(Method, url)
        {
            Content = Content is not null ? new ByteArrayContent(Content)
                : Body is null ? null : new StringContent(Body.ToJsonString(), Encoding.UTF8, "application/json"),
        };
        if (IdempotencyKey is not null)
        {
            message.Headers.Add("Idempotency-Key", IdempotencyKey);
        }

        return message;
    }
}
