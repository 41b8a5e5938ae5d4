using System.CommandLine;
using System.Text;
using Kvorum.Commands.Client;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Auth;

/// <summary>The password that a command sets, as opposed to the one it logs in with.</summary>
internal static class NewPassword
{
    public const string Flag = "--new-password-file";

    private const string Variable = "KVORUM_NEW_PASSWORD";

    /// <summary>The longest password that bcrypt supports.</summary>
    private const int BytesMax = 72;

    public static Option<string?> Option() => new(Flag)
    {
        Description = $"File with the password to set; '-' for stdin. [default: {Variable}, or a prompt]",
        HelpName = "FILE",
    };

    public static string Read(ParseResult parsed, string user, string? given = null)
    {
        var password = given ?? (parsed.GetValue<string?>(Flag) is { } path
            ? PasswordFile.Read(Flag, path)
            : PasswordInput.Variable(Variable) ?? Prompt(user));
        var bytes = Encoding.UTF8.GetByteCount(password);
        var advice = bytes == 0 ? " 'kvorum user add --no-password' adds a user without one." : "";
        return bytes is > 0 and <= BytesMax
            ? password
            : throw new UsageException($"New password: expected 1 to {BytesMax} bytes, found {bytes}.{advice}");
    }

    private static string Prompt(string user)
    {
        const string Alternatives = $"{Flag} or {Variable}";
        var password = PasswordInput.Prompt($"New password of {UserInputText.Quote(user)}", Alternatives);
        return password == PasswordInput.Prompt("Repeat it", Alternatives)
            ? password
            : throw new UsageException("The passwords differ; nothing was changed.");
    }
}
