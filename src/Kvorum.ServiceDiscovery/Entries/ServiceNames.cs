namespace Kvorum.Client;

/// <summary>The rules for the names of services and the prefixes of their keys.</summary>
internal static class ServiceNames
{
    public const string DefaultPrefix = "services/";

    /// <summary>The limit of a DNS name (RFC 1035).</summary>
    private const int NameLengthMax = 253;

    /// <summary>The limit of a part between dots (RFC 1035).</summary>
    private const int LabelLengthMax = 63;

    public static void RequireName(string? name, string parameter)
    {
        if (name is null || !IsName(name))
        {
            throw new ArgumentException(
                "Service name: expected a host name of lower-case ASCII letters, digits, '-', '_' and '.', such as "
                + $"'orders' or '_grpc.orders', and no IP address; found {Log.Quote(name)}.",
                parameter);
        }
    }

    public static void RequirePrefix(string? prefix, string parameter)
    {
        if (prefix is not ("" or [.., '/']))
        {
            throw new ArgumentException(
                $"Key prefix: expected an empty one, or one that ends in '/', such as '{DefaultPrefix}'; found "
                + $"{Log.Quote(prefix)}.",
                parameter);
        }
    }

    /// <summary>
    /// The service of a named endpoint, such as <c>orders</c> for <c>_grpc.orders</c>; otherwise null.
    /// </summary>
    public static string? ServiceOf(string name) =>
        name.StartsWith('_') && name.Split('.', 2) is [{ Length: > 1 }, var service] ? service : null;

    private static bool IsName(string name) =>
        name.Length <= NameLengthMax
        && name.Split('.').All(label => label.Length is > 0 and <= LabelLengthMax)
        && name.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '-' or '_' or '.')
        && Uri.TryCreate($"http://{name}", UriKind.Absolute, out var url)
        && url.HostNameType is UriHostNameType.Dns or UriHostNameType.Basic; // Basic if it starts with '_'.
}
