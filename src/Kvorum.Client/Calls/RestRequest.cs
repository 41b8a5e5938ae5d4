using System.Text;
using System.Text.Json.Nodes;

namespace Kvorum.Client;

/// <summary>A request to Kvorum's HTTP API, for features that etcd's API lacks.</summary>
internal sealed record RestRequest(HttpMethod Method, string PathAndQuery, JsonNode? Body = null)
{
    /// <summary>
    /// The key with which nodes deduplicate retries of a write. A request that has one is treated as a write.
    /// </summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>
    /// Whether the write must not be retried once it may have been applied, because nodes do not deduplicate it.
    /// </summary>
    public bool IsSentOnce { get; init; }

    /// <summary>A binary body, in place of <see cref="Body"/>.</summary>
    public byte[]? Content { get; init; }

    public static RestRequest Get(string pathAndQuery) => new(HttpMethod.Get, pathAndQuery);

    public static RestRequest Write(HttpMethod method, string path, JsonNode? body) =>
        new(method, path, body) { IdempotencyKey = Guid.NewGuid().ToString("N") };

    public HttpRequestMessage ToMessage(Uri endpoint)
    {
        // Disable URL canonicalization, because a path segment such as ".." is part of a name and must reach the node
        // unchanged.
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
