using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Auth;

/// <summary>'kvorum user': manages users, with the verbs of etcdctl.</summary>
internal static class UserCommand
{
    public static Command Create() => new("user", "Manage users and their roles.")
    {
        Add(),
        UserDeletion.Create(),
        new Command("get", "Show a user's roles and their permissions.")
        {
            AuthVerb.User(), new Option<bool>("--detail") { Hidden = true }, // Accepted for etcdctl compatibility.
        }.WithClient(GetAsync),
        new Command("list", "List all users.").WithClient(async (parsed, cluster, cancel) =>
            AuthVerb.PrintNames(parsed, "users", await cluster.Auth.ListUsersAsync(cancel).ConfigureAwait(false))),
        new Command("passwd", "Change a user's password and revoke the user's tokens.")
        {
            AuthVerb.User(), NewPassword.Option(),
        }.Changes((parsed, auth, cancel) =>
            auth.ChangePasswordAsync(parsed.User(), NewPassword.Read(parsed, parsed.User()), cancel)),
        new Command("grant-role", "Grant a role to a user.") { AuthVerb.User(), AuthVerb.Role() }
            .Changes((parsed, auth, cancel) => auth.GrantRoleAsync(parsed.User(), parsed.Role(), cancel)),
        new Command("revoke-role", "Revoke a role from a user.") { AuthVerb.User(), AuthVerb.Role() }
            .Changes((parsed, auth, cancel) => auth.RevokeRoleAsync(parsed.User(), parsed.Role(), cancel)),
    };

    private static Command Add()
    {
        var file = NewPassword.Option();
        var none = new Option<bool>("--no-password")
        {
            Description = "The user authenticates only with a client certificate that has this common name.",
        };
        var command = new Command("add", "Add a user, given as NAME or NAME:PASSWORD.") { AuthVerb.User(), file, none };
        return command.Changes((parsed, auth, cancel) =>
        {
            var (name, given) = PasswordInput.Split(parsed.User());
            KeyCalls.Required(name, "USER");
            bool[] sources = [given is not null, parsed.GetValue(file) is not null, parsed.GetValue(none)];
            return sources.Count(isUsed => isUsed) > 1
                ? throw new UsageException($"Expected only one of NAME:PASSWORD, {file.Name} and {none.Name}.")
                : auth.AddUserAsync(name, parsed.GetValue(none) ? null : NewPassword.Read(parsed, name, given), cancel);
        });
    }

    private static async Task<int> GetAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var roles = new List<RoleView>();
        foreach (var role in await cluster.Auth.GetUserRolesAsync(parsed.User(), cancel).ConfigureAwait(false))
        {
            roles.Add(await RoleView.ReadAsync(cluster.Auth, role, cancel).ConfigureAwait(false));
        }

        return AuthVerb.Print(
            parsed,
            roles.SelectMany(role => role.Lines),
            new() { ["user"] = parsed.User(), ["roles"] = roles.Select(role => role.ToJson()).ToJson() });
    }
}
