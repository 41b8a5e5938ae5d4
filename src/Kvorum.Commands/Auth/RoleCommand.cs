using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Auth;

/// <summary>'kvorum role': manages roles, with the verbs of etcdctl.</summary>
internal static class RoleCommand
{
    public static Command Create() => new("role", "Manage roles and their permissions.")
    {
        new Command("add", "Add a role without permissions.") { AuthVerb.Role() }
            .Changes((parsed, auth, cancel) => auth.AddRoleAsync(parsed.Role(), cancel)),
        new Command("delete", "Delete a role and revoke it from all users.") { AuthVerb.Role() }
            .Changes((parsed, auth, cancel) => auth.DeleteRoleAsync(parsed.Role(), cancel)),
        new Command("get", "Show a role's permissions.") { AuthVerb.Role() }.WithClient(GetAsync),
        new Command("list", "List all roles.").WithClient(async (parsed, cluster, cancel) =>
            AuthVerb.PrintNames(parsed, "roles", await cluster.Auth.ListRolesAsync(cancel).ConfigureAwait(false))),
        Grant(),
        Revoke(),
    };

    private static async Task<int> GetAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var role = await RoleView.ReadAsync(cluster.Auth, parsed.Role(), cancel).ConfigureAwait(false);
        return AuthVerb.Print(parsed, role.Lines, role.ToJson());
    }

    private static Command Grant()
    {
        var type = new Argument<string>("TYPE") { Description = "The access to grant." };
        type.AcceptOnlyFromAmong("read", "write", "readwrite");
        var command = new Command("grant-permission", "Grant read, write or readwrite access to a key or a range.")
        {
            AuthVerb.Role(), type,
        };
        var range = AddRange(command);
        return command.Changes(async (parsed, auth, cancel) =>
        {
            var access = Enum.Parse<PermissionType>(parsed.GetRequiredValue(type), ignoreCase: true);
            await auth.GrantPermissionAsync(parsed.Role(), access, range(parsed), cancel).ConfigureAwait(false);
            if (parsed.GetRequiredValue<string>("KEY").Contains('*', StringComparison.Ordinal))
            {
                Console.Error.WriteLine(
                    "Warning: '*' is not a wildcard. To cover all keys below 'shop/', grant 'shop/' with --prefix.");
            }
        });
    }

    private static Command Revoke()
    {
        var command = new Command("revoke-permission", "Revoke the permission with exactly this key or range.")
        {
            AuthVerb.Role(),
        };
        var range = AddRange(command);
        return command.Changes(
            (parsed, auth, cancel) => auth.RevokePermissionAsync(parsed.Role(), range(parsed), cancel));
    }

    /// <returns>A function that reads the key range from the added arguments.</returns>
    private static Func<ParseResult, KeyRange> AddRange(Command command)
    {
        var key = new Argument<string>("KEY") { Description = "The key, the prefix, or the first key of the range." };
        var end = new Argument<string?>("END")
        {
            Description = "The first key after the range.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var prefix = new Option<bool>("--prefix") { Description = "All keys that start with KEY." };
        var fromKey = new Option<bool>("--from-key") { Description = "KEY and all keys after it." };
        command.Add(key);
        command.Add(end);
        command.Add(prefix);
        command.Add(fromKey);
        return parsed => RangeOf(
            parsed.GetRequiredValue(key), parsed.GetValue(end), parsed.GetValue(prefix), parsed.GetValue(fromKey));
    }

    private static KeyRange RangeOf(string key, string? end, bool isPrefix, bool isFromKey) =>
        (end, isPrefix, isFromKey) switch
        {
            (null, _, false) => KeyCalls.RangeOf(key, isPrefix),
            (null, false, true) => KeyRange.StartingAt(key),

            // Reject an unknown option. Otherwise it would be read as KEY and the real key as END, which would select
            // the whole range between them.
            ({ }, false, false) when key.StartsWith("--", StringComparison.Ordinal) =>
                throw new UsageException($"Unrecognized option '{key}'."),
            ({ } last, false, false) => Bytes.FromText(last) > KeyCalls.Required(key)
                ? KeyRange.Between(key, last)
                : throw new UsageException($"END: expected a key after '{key}', found '{last}'."),
            _ => throw new UsageException("Expected only one of END, --prefix and --from-key."),
        };
}
