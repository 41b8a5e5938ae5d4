using System.Diagnostics.CodeAnalysis;
using Kvorum.Server;

namespace Kvorum.Commands;

/// <summary>Every path that a command takes passes through here, so that all follow <see cref="TypedPath"/>.</summary>
internal static class PathArgument
{
    /// <exception cref="UsageException">It is empty, or its meaning is unclear.</exception>
    [return: NotNullIfNotNull(nameof(text))]
    public static string? Read(string name, string? text, Func<string, bool>? isInUse = null)
    {
        try
        {
            return text is null ? null : TypedPath.ResolveOption(name, text, text.Length > 0 ? isInUse : null);
        }
        catch (ArgumentException e)
        {
            throw new UsageException(e.Message);
        }
    }
}
