using System.Collections.Frozen;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// The dashboard's files, built from <c>web/</c> and embedded in this assembly. They link to each other by relative
/// paths, so they work under any URL prefix.
/// </summary>
internal static class Bundle
{
    public const string PageName = "index.html";

    private const string ResourceName = "Kvorum.Server.Dashboard.zip";

    private static readonly FrozenDictionary<string, Asset> Files = Load();

    /// <summary>The index page as served at "/", with its links adjusted to point into /dashboard/.</summary>
    private static readonly Asset RootPage = PageForRoot();

    public static IEnumerable<string> Names => Files.Keys;

    public static ReadOnlyMemory<byte> Read(string name) => Files[name].Bytes;

    public static Task SendPageAsync(HttpContext http) => SendAsync(http, RootPage);

    /// <exception cref="ProblemException">There is no such file.</exception>
    public static Task SendAsync(HttpContext http, string name) => SendAsync(
        http,
        Files.TryGetValue(name, out var file) ? file : throw new ProblemException(
            Problem.RouteNotFound, $"Path: expected a dashboard file, found {Problem.Quote(name)}."));

    private static async Task SendAsync(HttpContext http, Asset file)
    {
        var response = http.Response;
        response.Headers.ETag = file.Tag;
        response.Headers.CacheControl = "no-cache"; // Browsers must revalidate, because the server may be upgraded.
        if (http.Request.Headers.IfNoneMatch.ToString().Contains(file.Tag, StringComparison.Ordinal))
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return;
        }

        response.ContentType = file.ContentType;
        response.ContentLength = file.Bytes.Length;
        await ResponseBuffer.WriteAsync(http, file.Bytes).ConfigureAwait(false);
    }

    private static FrozenDictionary<string, Asset> Load()
    {
        using var archive = new ZipArchive(typeof(Bundle).Assembly.GetManifestResourceStream(ResourceName)
            ?? throw new InvalidOperationException($"The resource {ResourceName} is missing from the assembly."));
        var files = new Dictionary<string, Asset>(StringComparer.Ordinal);
        foreach (var entry in archive.Entries)
        {
            using var stream = entry.Open();
            var bytes = new byte[entry.Length];
            stream.ReadExactly(bytes);
            var name = entry.FullName.Replace('\\', '/');
            files.Add(name, AssetOf(name, bytes));
        }

        return files.ToFrozenDictionary(StringComparer.Ordinal);
    }

    private static Asset PageForRoot()
    {
        var page = Encoding.UTF8.GetString(Files[PageName].Bytes)
            .Replace("=\"./", "=\"./dashboard/", StringComparison.Ordinal);
        return AssetOf(PageName, Encoding.UTF8.GetBytes(page));
    }

    private static Asset AssetOf(string name, byte[] bytes) =>
        new(bytes, $"\"{Convert.ToHexStringLower(SHA256.HashData(bytes).AsSpan(0, 12))}\"", TypeOf(name));

    private static string TypeOf(string name) => Path.GetExtension(name) switch
    {
        ".html" => "text/html; charset=utf-8",
        ".js" => "text/javascript; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".json" or ".map" => "application/json",
        ".svg" => "image/svg+xml",
        ".png" => "image/png",
        ".ico" => "image/x-icon",
        ".woff2" => "font/woff2",
        ".gz" => "application/gzip",
        ".txt" or ".md" or ".cs" => "text/plain; charset=utf-8",
        _ => "application/octet-stream",
    };

    private sealed record Asset(byte[] Bytes, string Tag, string ContentType);
}
