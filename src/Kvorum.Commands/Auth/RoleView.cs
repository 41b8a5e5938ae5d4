using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Auth;

/// <summary>Formats a role for output. Ranges use the argument syntax of 'role revoke-permission'.</summary>
internal sealed record RoleView(string Name, IReadOnlyList<RolePermission> Permissions)
{
    public IEnumerable<string> Lines => Permissions
        .Select(permission => $"{Name}, {TypeOf(permission)}, {ArgumentsOf(permission.Range)}")
        .DefaultIfEmpty($"{Name}, none");

    /// <summary>
    /// Fetches a role's permissions. The "root" role always has full access, even if nobody has created it.
    /// </summary>
    public static async Task<RoleView> ReadAsync(AuthClient auth, string role, CancellationToken cancel) =>
        new(role, role == AuthClient.Root
            ? [new RolePermission(PermissionType.ReadWrite, KeyRange.All)]
            : await auth.GetPermissionsAsync(role, cancel).ConfigureAwait(false));

    public JsonObject ToJson() => new()
    {
        ["role"] = Name,
        ["permissions"] = Permissions.Select(permission => new JsonObject { ["type"] = TypeOf(permission) }
            .With("key", permission.Range.From).With("range_end", permission.Range.End)).ToJson(),
    };

    private static string TypeOf(RolePermission permission) => permission.Type.ToString().ToLowerInvariant();

    private static string ArgumentsOf(KeyRange range) => range switch
    {
        { End.IsEmpty: true } => Word(range.From),
        _ when range == KeyRange.All => "'' --prefix",
        _ when range == KeyRange.Prefix(range.From) => $"{Word(range.From)} --prefix",
        _ when range == KeyRange.StartingAt(range.From) => $"{Word(range.From)} --from-key",
        _ => $"{Word(range.From)} {Word(range.End)}",
    };

    private static string Word(Bytes key) => UserInputText.ShellWord(ByteText.Shown(key));
}
