using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Auth;

/// <summary>Arguments and output shared by the subcommands of 'auth', 'user' and 'role'.</summary>
internal static class AuthVerb
{
    public static Argument<string> User() => Name("USER", "The user's name.");

    public static Argument<string> Role() => Name("ROLE", "The role's name.");

    public static string User(this ParseResult parsed) => parsed.GetRequiredValue<string>("USER");

    public static string Role(this ParseResult parsed) => parsed.GetRequiredValue<string>("ROLE");

    /// <summary>Sets the command's action, which runs <paramref name="change"/> and then prints OK.</summary>
    public static Command Changes(
        this Command command, Func<ParseResult, AuthClient, CancellationToken, Task> change) =>
        command.WithClient(async (parsed, cluster, cancel) =>
        {
            await change(parsed, cluster.Auth, cancel).ConfigureAwait(false);
            return Done(parsed);
        });

    public static int Done(ParseResult parsed) => Print(parsed, ["OK"], new JsonObject { ["ok"] = true });

    public static int PrintNames(ParseResult parsed, string member, IReadOnlyList<string> names) =>
        Print(parsed, names, new JsonObject { [member] = names.ToJson() });

    public static int Print(ParseResult parsed, IEnumerable<string> lines, JsonObject json)
    {
        var isJson = parsed.Format() == OutputFormat.Json;
        foreach (var line in isJson ? [OutputFormat.Document(json)] : lines.Select(line => ByteText.Shown(line)))
        {
            Console.WriteLine(line);
        }

        return ExitCode.Done;
    }

    private static Argument<string> Name(string name, string description)
    {
        var argument = new Argument<string>(name) { Description = description };
        argument.Validators.Add(result =>
        {
            if (result.Tokens is [{ Value: "" }])
            {
                result.AddError($"{name}: expected at least one character, found ''.");
            }
        });
        return argument;
    }
}
