using System.CommandLine;
using System.Net;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Client;

/// <summary>The command-line options that give the user name and password with which a command logs in.</summary>
internal sealed class LoginOptions
{
    private const string UserVariable = "KVORUM_USER";
    private const string PasswordVariable = "KVORUM_PASSWORD";
    private const string FileVariable = "KVORUM_PASSWORD_FILE";

    private readonly Option<string?> _user = new("--user")
    {
        Description = $"Log in as this user. The password may also come from --password-file, {PasswordVariable} or "
            + $"a prompt. [environment: {UserVariable}]",
        HelpName = "NAME[:PASSWORD]",
    };

    private readonly Option<string?> _file = new("--password-file")
    {
        Description = $"File with the password of --user; '-' for stdin. [environment: {FileVariable}]",
        HelpName = "FILE",
    };

    private NetworkCredential? _read;

    public void AddTo(Command command)
    {
        command.Add(_user);
        command.Add(_file);
    }

    /// <summary>
    /// Returns the credentials, or null without a user. They are cached, so a prompt or pipe is read only once.
    /// </summary>
    public NetworkCredential? Read(ParseResult parsed) =>
        _read ??= Resolve(parsed.GetValue(_user), parsed.GetValue(_file), PasswordInput.Variable);

    internal static NetworkCredential? Resolve(string? user, string? file, Func<string, string?> environment)
    {
        var inherited = PasswordInput.Split(UserInputText.Clean(environment(UserVariable) ?? ""));
        var (name, password) = PasswordInput.Split(user ?? inherited.Name);
        if (name.Length == 0)
        {
            return (user ?? file ?? inherited.Password) is null
                ? null
                : throw new UsageException($"--user: expected a user name here or in {UserVariable}, found none.");
        }

        if (file is not null)
        {
            password = password is null
                ? PasswordFile.Read("--password-file", file)
                : throw new UsageException("Expected a password in --user or in --password-file, found both.");
        }

        // Do not use the environment's password if the environment names a different user.
        var isInherited = inherited.Name.Length == 0 || inherited.Name == name;
        if (isInherited)
        {
            password ??= inherited.Password ?? environment(PasswordVariable)
                ?? (environment(FileVariable) is { } path ? PasswordFile.Read(FileVariable, path) : null);
        }

        return new NetworkCredential(name, password ?? PasswordInput.Prompt(
            $"Password of {UserInputText.Quote(name)}",
            $"--password-file or {PasswordVariable}{(isInherited ? "" : $" with a matching {UserVariable}")}"));
    }
}
