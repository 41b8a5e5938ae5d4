using System.Diagnostics.CodeAnalysis;
using Kvorum.Server.Input;

namespace Kvorum.Commands;

/// <summary>
/// Resolves every path argument, so that all commands follow the rules of <see cref="UserInputPath"/>.
/// </summary>
internal static class PathArgument
{
    /// <exception cref="UsageException">The path is empty or ambiguous.</exception>
    [return: NotNullIfNotNull(nameof(text))]
    public static string? Read(string name, string? text, Func<string, bool>? isInUse = null)
    {
        try
        {
            return text is null ? null : UserInputPath.ResolveOption(name, text, text.Length > 0 ? isInUse : null);
        }
        catch (ArgumentException e)
        {
            throw new UsageException(e.Message);
        }
    }
}
