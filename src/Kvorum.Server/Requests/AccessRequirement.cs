using Kvorum.Kv;
using Kvorum.Server.Auth;

namespace Kvorum.Server.Requests;

/// <summary>
/// What a caller needs in order to perform an operation: an access level (<c>Rule</c>), and optionally permission to
/// read a key range or to run a command.
/// </summary>
internal readonly record struct AccessRequirement(Access Rule, Command? Command = null)
{
    public (ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> End)? Range { get; private init; }

    public static AccessRequirement Read(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        new(Access.User) { Range = (key, end) };
}
