using System.Globalization;

namespace ShopConfig;

/// <summary>What the command line says.</summary>
/// <param name="Shop">1 to 3; 0 for all of them.</param>
/// <param name="Port">
/// The first shop's port; the others have those after it, and ten above each the shops speak with each other.
/// </param>
/// <param name="DataPath">
/// A directory that is made when missing; each shop has one of its own in it. Null for the default of development.
/// </param>
/// <param name="HasParent">The shop ends when its standard input does.</param>
internal sealed record ShopSettings(int Shop, int Port, string? DataPath, bool HasParent)
{
    public const int Shops = 3;

    private const int PeerPortsAbove = 10;

    public static ShopSettings Read(string[] args)
    {
        var arguments = new ConfigurationBuilder().AddCommandLine(args).Build();
        return new ShopSettings(
            Shop: arguments.GetValue("shop", 0),
            Port: arguments.GetValue("port", 5001),
            DataPath: arguments["data"] is { } data ? Path.GetFullPath(data) : null,
            HasParent: arguments.GetValue("parent", false));
    }

    public string Url(int shop) => string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{Port + shop - 1}");

    public Uri PeerUrl(int shop) => new($"http://127.0.0.1:{Port + shop - 1 + PeerPortsAbove}");

    /// <summary>The arguments of one shop.</summary>
    public string[] ArgumentsOf(int shop) =>
    [
        "--shop", shop.ToString(CultureInfo.InvariantCulture),
        "--port", Port.ToString(CultureInfo.InvariantCulture),
        .. DataPath is null ? [] : (string[])["--data", DataPath],
    ];
}
