using System.Text.RegularExpressions;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// A parsed URL of the form s3://BUCKET/PREFIX?endpoint=URL&amp;region=NAME. It never holds credentials, so it is safe
/// to display.
/// </summary>
/// <param name="Prefix">Empty, or ending in '/'.</param>
internal sealed partial record BucketUrl(string Bucket, string Prefix, string? Endpoint, string? Region)
{
    /// <exception cref="ArgumentException">
    /// The URL is malformed. The message does not quote it, because it may contain credentials.
    /// </exception>
    public static BucketUrl Parse(string text)
    {
        text = UserInputText.Clean(text)["s3://".Length..];
        OptionCheck.Require(
            !text.Contains('@', StringComparison.Ordinal), "archive",
            "credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in a profile", "'@' in the URL");
        var parts = text.Split('?', 2);
        var path = parts[0].Split('/', StringSplitOptions.RemoveEmptyEntries);
        OptionCheck.Require(
            path.Length > 0 && Name().IsMatch(path[0]), "archive", "s3://BUCKET/PREFIX?endpoint=URL",
            "no valid bucket name after s3://");
        OptionCheck.Require(
            !path.Any(part => part is "." or ".." || part.Any(char.IsControl)), "archive", "a plain prefix",
            "'.', '..' or a control character");
        var url = new BucketUrl(path[0], string.Concat(path.Skip(1).Select(part => part + '/')), null, null);
        foreach (var pair in parts is [_, var query] ? query.Split('&', StringSplitOptions.RemoveEmptyEntries) : [])
        {
            url = pair.Split('=', 2) switch
            {
                ["endpoint", var value] when (url.Endpoint ?? EndpointOf(value)) != EndpointOf(value) =>
                    throw Repeated("endpoint"),
                ["region", var value] when (url.Region ?? value) != value => throw Repeated("region"),
                ["endpoint", var value] => url with { Endpoint = EndpointOf(value) },
                ["region", var value] when Name().IsMatch(value) => url with { Region = value },
                _ => throw new ArgumentException(
                    "--archive: expected only the parameters endpoint=URL and region=NAME, found another."),
            };
        }

        return url;
    }

    /// <summary>
    /// Rejects likely typos. Only a node's settings are checked this way, so that command-line tools can still read an
    /// archive that was written under such a URL.
    /// </summary>
    /// <exception cref="ArgumentException">A part of the URL was probably meant as something else.</exception>
    public void RefuseMistakes()
    {
        OptionCheck.Require(
            !Bucket.EndsWith(".amazonaws.com", StringComparison.OrdinalIgnoreCase), "archive",
            "a bucket's name after s3://", "a host name");
        OptionCheck.Require(
            !Parameter().IsMatch(Prefix) && Endpoint?.Contains("region=", StringComparison.Ordinal) != true, "archive",
            "s3://BUCKET/PREFIX?endpoint=URL&region=NAME", "a parameter without its '?' or '&'");
        var mistake = UserInputPath.MistakeIn(Prefix)
            ?? (Remark().IsMatch(Prefix) ? "a comment or a placeholder" : null);
        OptionCheck.Require(mistake is null, "archive", "a plain prefix", $"{mistake} in it");
    }

    public override string ToString()
    {
        string?[] parameters =
            [Endpoint is null ? null : $"endpoint={Endpoint}", Region is null ? null : $"region={Region}"];
        return $"s3://{Bucket}/{Prefix}?{string.Join('&', parameters.OfType<string>())}".TrimEnd('?');
    }

    private static ArgumentException Repeated(string name) => new($"--archive: expected one {name}, found two.");

    private static string EndpointOf(string text) =>
        Uri.TryCreate(Uri.UnescapeDataString(text), UriKind.Absolute, out var url)
        && url is { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" }
            ? url.AbsoluteUri.TrimEnd('/')
            : throw new ArgumentException(
                "--archive: expected an endpoint such as https://HOST:PORT, found another kind of text.");

    [GeneratedRegex(@"\A[A-Za-z0-9][A-Za-z0-9._-]{0,254}\z")]
    private static partial Regex Name();

    /// <summary>
    /// Matches a query parameter or command-line flag that was typed into the URL's path by mistake. A folder name such
    /// as region=eu is common in buckets, so it does not match.
    /// </summary>
    [GeneratedRegex(
        @"([&;,#:\s]|%3F)(endpoint|region)=|endpoint[-_a-z]*=http|\s--[a-z]",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Parameter();

    [GeneratedRegex(@"\s#|<[^/]*>|/\*/\z")]
    private static partial Regex Remark();
}
