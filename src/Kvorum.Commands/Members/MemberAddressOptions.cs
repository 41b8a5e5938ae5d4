using System.CommandLine;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Members;

/// <summary>The options for a new member's peer and client URLs.</summary>
internal sealed class MemberAddressOptions
{
    private readonly Option<string> _peerUrl = new("--peer-url")
    {
        Description = "The new node's peer URL.",
        HelpName = "URL",
        Required = true,
    };

    private readonly Option<string?> _clientUrls = new("--client-urls")
    {
        Description = "The new node's client URLs; otherwise it announces them at startup.",
        HelpName = "URLS",
    };

    public void AddTo(Command command)
    {
        command.Add(_peerUrl);
        command.Add(_clientUrls);
    }

    public Uri PeerUrl(ParseResult parsed) => PeerUrl(parsed.GetRequiredValue(_peerUrl));

    public static Uri PeerUrl(string text) => Read("--peer-url", text) is [var only]
        ? only
        : throw new UsageException("--peer-url: expected one URL, found several.");

    public IReadOnlyList<Uri>? ClientUrls(ParseResult parsed) =>
        parsed.GetValue(_clientUrls) is { } text ? Read("--client-urls", text) : null;

    private static IReadOnlyList<Uri> Read(string flag, string text) => OptionText.Read(flag, text, SettingText.Urls);
}
