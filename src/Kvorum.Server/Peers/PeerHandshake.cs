using System.Buffers;
using System.IO.Pipelines;
using Kvorum.Node;

namespace Kvorum.Server.Peers;

/// <summary>The result of reading a peer's hello and the text that follows it.</summary>
/// <param name="Error">Null if the hello and its text were intact.</param>
/// <param name="ErrorVerdict">The verdict to respond with if there is an error.</param>
/// <param name="IsPeer">
/// Whether the input began with the peer protocol's magic bytes. If so, the sender speaks that protocol and can parse a
/// refusal.
/// </param>
internal readonly record struct ReceivedHello(
    PeerHello Hello, string ClientUrls, string? Error, PeerVerdict ErrorVerdict, bool IsPeer)
{
    /// <summary>
    /// Whether the hello's text ended with <see cref="PeerWire.ReverseLine"/>, which offers or requests a connection on
    /// which the listening side sends.
    /// </summary>
    public bool IsReverse { get; init; }

    public ProcessLine Process { get; init; } = ProcessLine.None;

    public DirectoryLine Directory { get; init; } = DirectoryLine.None;

    public ScopeLine Scope { get; init; } = ScopeLine.None;

    public static ReceivedHello Failed(string error, PeerVerdict verdict, bool isPeer) =>
        new(default, "", error, verdict, isPeer);
}

/// <summary>
/// Reads and validates the hello message with which a peer handshake begins. Both the connecting and the listening node
/// use this class.
/// </summary>
internal static class PeerHandshake
{
    /// <summary>The reason text that accompanies <see cref="PeerVerdict.Foreign"/>.</summary>
    public const string ForeignText =
        "the two data directories belong to different clusters that were created with the same settings";

    /// <summary>
    /// The all-zero hello, which asks a node for its identity without opening a peer link. The node responds with
    /// <see cref="PeerVerdict.Introduction"/>.
    /// </summary>
    public static PeerHello WhoIsThere => default;

    /// <summary>
    /// Reads a peer's hello (the first message of the handshake) and the text block that follows it. The text holds the
    /// peer's client URLs, and may have further optional lines.
    /// </summary>
    /// <exception cref="IOException">The other end closed the connection.</exception>
    public static async ValueTask<ReceivedHello> ReadSpeakerAsync(PipeReader input, CancellationToken cancel)
    {
        var beginning = await ReadExactlyAsync(input, PeerHello.BeginningBytes, cancel).ConfigureAwait(false);
        var isPeer = beginning.AsSpan().StartsWith("KVPH"u8);
        var isOtherVersion = isPeer && !PeerHello.IsVersionSpoken(beginning, out _);
        var rest = isPeer && !isOtherVersion
            ? await ReadExactlyAsync(input, PeerHello.Bytes - PeerHello.BeginningBytes, cancel).ConfigureAwait(false)
            : [];
        if (!PeerHello.TryDecode([.. beginning, .. rest], out var hello, out var error))
        {
            return ReceivedHello.Failed(
                error, isOtherVersion ? PeerVerdict.VersionNotSpoken : PeerVerdict.Malformed, isPeer);
        }

        var clientUrls = await ReadTextAsync(input, cancel).ConfigureAwait(false);
        if (clientUrls is null)
        {
            return ReceivedHello.Failed("a damaged list of client URLs", PeerVerdict.Malformed, isPeer: true);
        }

        var isReverse = clientUrls.EndsWith(PeerWire.ReverseLine, StringComparison.Ordinal);
        var lines = isReverse ? clientUrls[..^PeerWire.ReverseLine.Length] : clientUrls;
        var (beforeScope, scope) = ScopeLine.Split(lines);
        var (beforeDirectory, directory) = DirectoryLine.Split(beforeScope);
        var (text, process) = ProcessLine.Split(beforeDirectory);
        var (urls, versions) = VersionLine.Split(text);
        return new ReceivedHello(hello with { Versions = versions }, urls, null, PeerVerdict.Welcome, IsPeer: true)
        {
            IsReverse = isReverse,
            Process = process,
            Directory = directory,
            Scope = scope,
        };
    }

    /// <summary>
    /// Reads a length-prefixed block of handshake text. Returns null if the block is too long or corrupt.
    /// </summary>
    public static async ValueTask<string?> ReadTextAsync(PipeReader input, CancellationToken cancel)
    {
        var head = await ReadExactlyAsync(input, PeerWire.TextLengthBytes, cancel).ConfigureAwait(false);
        if (!PeerWire.TryReadTextLength(head, out var length))
        {
            return null;
        }

        var rest = await ReadExactlyAsync(input, length + PeerWire.TextChecksumBytes, cancel).ConfigureAwait(false);
        return PeerWire.TryDecodeText([.. head, .. rest], out var text) ? text : null;
    }

    public static async ValueTask<byte[]> ReadExactlyAsync(PipeReader input, int count, CancellationToken cancel)
    {
        var result = await input.ReadAtLeastAsync(count, cancel).ConfigureAwait(false);
        if (result.Buffer.Length < count)
        {
            input.AdvanceTo(result.Buffer.End);
            throw new IOException("the connection was closed during the handshake");
        }

        var bytes = result.Buffer.Slice(0, count).ToArray();
        input.AdvanceTo(result.Buffer.GetPosition(count));
        return bytes;
    }

    /// <summary>
    /// Checks the scope, the cluster id and the node ids in a hello. <c>PeerGate</c> checks the sender's data directory
    /// afterwards.
    /// </summary>
    public static (PeerVerdict Verdict, string Reason) Examine(in ReceivedHello received, PeerTransportOptions own)
    {
        // The scope comes first, because the other verdicts make nodes look for a split or a replaced cluster.
        if (received.Scope.WhyRefusedBy(own.Scope.Scope) is { } reason)
        {
            return (PeerVerdict.OtherScope, reason);
        }

        var hello = received.Hello;
        if (hello.ClusterId != own.ClusterId)
        {
            return (PeerVerdict.OtherCluster,
                $"wrong cluster: expected cluster id {own.ClusterId:x16}, found {hello.ClusterId:x16} "
                + "(do all nodes have the same --initial-cluster and token?)");
        }

        if (hello.Node == own.Node)
        {
            return (PeerVerdict.OwnId, hello.To == own.Node
                ? $"the peer has this node's own id {own.Node:x16}"
                : $"the peer URL of member {hello.To:x16} leads to this node itself, which is expected while this node "
                    + "replaces that member");
        }

        return hello.To == own.Node
            ? (PeerVerdict.Welcome, "")
            : (PeerVerdict.MeantForAnotherNode,
                $"meant for another node: expected node id {own.Node:x16}, found {hello.To:x16} "
                + "(does a peer URL point to the wrong node?)");
    }

    /// <summary>The HTTP and HTTPS URLs in a handshake's list of client URLs.</summary>
    public static string[] HttpUrlsIn(string clientUrls) => Array.FindAll(
        clientUrls.Split('\n'),
        text => Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https");
}
