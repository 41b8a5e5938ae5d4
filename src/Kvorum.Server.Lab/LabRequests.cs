using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Lab;

/// <summary>
/// Proxies the dashboard's key requests, and no others, to a chosen member and returns its response. This lets users
/// see how each node responds while the page talks only to its own node.
/// </summary>
internal sealed class LabRequests(FaultLab lab, HttpClient http)
{
    private static readonly string[] Methods = ["GET", "PUT", "POST", "DELETE"];

    /// <summary>The response headers to pass back, in lower case.</summary>
    private static readonly string[] Headers =
    [
        "etag", "x-kvorum-revision", "x-kvorum-create-revision", "x-kvorum-version",
    ];

    public async Task ForwardAsync(HttpContext context)
    {
        using var document = await JsonInput.ReadAsync(context).ConfigureAwait(false);
        var (node, request) = Read(document.RootElement);
        using (request)
        {
            if (context.Request.Headers.Authorization is [{ } credentials] && Ascii.IsValid(credentials))
            {
                request.Headers.TryAddWithoutValidation("Authorization", credentials);
            }

            await RequireNodeAsync(node).ConfigureAwait(false);
            try
            {
                using var response = await http.SendAsync(request, context.RequestAborted).ConfigureAwait(false);
                var body = await response.Content.ReadAsByteArrayAsync(context.RequestAborted).ConfigureAwait(false);
                await RespondAsync(context, response, body).ConfigureAwait(false);
            }
            catch (HttpRequestException error)
                when (error.HttpRequestError is HttpRequestError.ConfigurationLimitExceeded)
            {
                throw new ProblemException(
                    Problem.TooLarge,
                    $"Response: expected at most {http.MaxResponseContentBufferSize} bytes, found more.");
            }
            catch (HttpRequestException error)
            {
                // If connecting failed, the request was not sent.
                var isSent = error.HttpRequestError is not (HttpRequestError.ConnectionError
                    or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError);
                throw new ProblemException(
                    isSent ? Problem.NodeSilent : Problem.NodeAway, $"{node} does not respond: {error.Message}");
            }
            catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested)
            {
                throw new ProblemException(
                    Problem.NodeSilent, $"{node} did not respond within {http.Timeout.TotalSeconds} s.");
            }
        }
    }

    private static Task RespondAsync(HttpContext context, HttpResponseMessage response, byte[] body)
    {
        var headers = new JsonObject();
        foreach (var name in Headers)
        {
            if (response.Headers.TryGetValues(name, out var values))
            {
                headers[name] = values.First();
            }
        }

        var isText = System.Text.Unicode.Utf8.IsValid(body);
        return JsonResponse.SendAsync(context, new JsonObject
        {
            ["status"] = (int)response.StatusCode,
            ["headers"] = headers,
            ["body"] = isText ? Encoding.UTF8.GetString(body) : Convert.ToBase64String(body),
            ["bodyEncoding"] = isText ? "utf-8" : "base64",
        });
    }

    /// <summary>
    /// Checks that the member's URL is known to belong to a node of the fault lab, because it has responded as one.
    /// This is required before proxying to the URL, since the membership may contain any address.
    /// </summary>
    private async Task RequireNodeAsync(string node)
    {
        if (node == lab.Name || IsProven())
        {
            return;
        }

        await lab.Gossip.NotifyAllAsync(LabLimits.NotifyTimeout).ConfigureAwait(false);
        if (!IsProven())
        {
            throw new ProblemException(Problem.NodeAway, $"{node} has not responded at its client URL yet.");
        }

        bool IsProven() => lab.UrlOf(node) is { } url && lab.Gossip.IsProven(node, url);
    }

    private (string Node, HttpRequestMessage Request) Read(JsonElement root)
    {
        JsonInput.CheckObject(root, "Body", "node", "method", "path", "body");
        var node = JsonInput.TextOf(JsonInput.Required(root, "node", "Body"), "node");
        var method = JsonInput.TextOf(JsonInput.Required(root, "method", "Body"), "method");
        var path = JsonInput.TextOf(JsonInput.Required(root, "path", "Body"), "path");
        if (!Methods.Contains(method))
        {
            throw JsonInput.Wrong("method", string.Join(", ", Methods));
        }

        if (!IsOfKey(path))
        {
            throw JsonInput.Wrong("path", "the percent-encoded path of a key, such as /v1/kv/colour or /keys/pets");
        }

        if (!lab.Names.Contains(node) || lab.UrlOf(node) is not { } url)
        {
            throw JsonInput.Wrong("node", $"the name of a node ({string.Join(", ", lab.Names)})");
        }

        // Do not normalize the path: a key may be ".." or contain "//".
        var uri = new Uri(url + path, new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        var request = new HttpRequestMessage(new HttpMethod(method), uri);
        if (root.TryGetProperty("body", out var body) && body.ValueKind is not JsonValueKind.Null)
        {
            request.Content = new ByteArrayContent(JsonInput.BytesOf(body, "body"));
            request.Content.Headers.ContentType = new(
                path.StartsWith("/keys/", StringComparison.Ordinal) ? "application/json" : "application/octet-stream");
        }

        return (node, request);
    }

    private static bool IsOfKey(string path) =>
        (path.StartsWith("/v1/kv/", StringComparison.Ordinal) || path.StartsWith("/keys/", StringComparison.Ordinal))
        && path.All(letter => letter is > ' ' and < '\u007f' and not '#');
}
