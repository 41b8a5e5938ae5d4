using Kvorum.Kv;

namespace Kvorum.Server;

/// <summary>
/// The access that an operation requires: a rule, and optionally permission to read a range or run a command.
/// </summary>
internal readonly record struct AccessRequirement(Access Rule, Command? Command = null)
{
    public (ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> End)? Range { get; private init; }

    public static AccessRequirement Read(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        new(Access.User) { Range = (key, end) };
}
