using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Auth;

/// <summary>'kvorum auth': turns authentication on and off.</summary>
internal static class AuthCommand
{
    public static Command Create() => new("auth", "Turn authentication on or off, or reset root's password.")
    {
        new Command("enable", "Require authentication. Creates the user and the role root if they are missing.")
        {
            NewPassword.Option(),
        }.Changes(EnableAsync),
        new Command("disable", "Allow everything to everyone who can connect. Users and roles are kept.")
            .Changes((_, auth, cancel) => auth.DisableAsync(cancel)),
        new Command("status", "Print whether authentication is enabled or disabled.").WithClient(StatusAsync),
        ResetRoot(),
    };

    private static async Task EnableAsync(ParseResult parsed, AuthClient auth, CancellationToken cancel)
    {
        if ((await auth.ListUsersAsync(cancel).ConfigureAwait(false)).Contains(AuthClient.Root))
        {
            Console.Error.WriteLine("The user root exists and keeps its password.");
        }
        else
        {
            var password = NewPassword.Read(parsed, AuthClient.Root);
            await auth.AddUserAsync(AuthClient.Root, password, cancel).ConfigureAwait(false);
        }

        await auth.EnableAsync(cancel).ConfigureAwait(false);
    }

    private static async Task<int> StatusAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var (isEnabled, revision) = await cluster.Auth.GetStatusAsync(cancel).ConfigureAwait(false);
        return AuthVerb.Print(
            parsed, [isEnabled ? "enabled" : "disabled"], new() { ["enabled"] = isEnabled, ["revision"] = revision });
    }

    private static Command ResetRoot()
    {
        var dataDir = new Option<string>("--data-dir")
        {
            Description = "Data directory of a running node that is among --endpoints.",
            HelpName = "DIR",
            Required = true,
        };
        var command = new Command(
            "reset-root", "Replace a lost root password. Needs a quorum and write access to a node's data directory.")
        {
            dataDir, NewPassword.Option(), OutputFormat.Option(),
        };
        var client = new ClientOptions(logsIn: false);
        client.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            var path = MemberFolder.NodePathIn(PathArgument.Read(dataDir.Name, parsed.GetRequiredValue(dataDir)));
            if (!File.Exists(Path.Combine(path, DataPathCheck.MemberFileName)))
            {
                throw new UsageException(
                    "--data-dir: expected the directory of one node, such as kvorum-data/n1, found no accessible "
                    + $"{DataPathCheck.MemberFileName} in {UserInputText.Quote(path)}.");
            }

            using var cluster = client.Open(parsed);
            await RootRecovery.ResetAsync(cluster.Options, path, NewPassword.Read(parsed, AuthClient.Root), cancel)
                .ConfigureAwait(false);
            return AuthVerb.Done(parsed);
        });
        return command;
    }
}
