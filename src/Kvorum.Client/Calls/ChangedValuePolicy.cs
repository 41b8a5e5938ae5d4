using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>
/// Handles a value that has a field or property which would not survive serialization and deserialization unchanged. It
/// either refuses the value or logs a warning. Thread-safe.
/// </summary>
internal sealed class ChangedValuePolicy(ILogger logger, bool refuses)
{
    /// <summary>
    /// The fields and properties for which a warning has been logged. The set cannot grow beyond the number that the
    /// application's types declare, because the paths that identify them contain no dictionary keys.
    /// </summary>
    private readonly ConcurrentDictionary<(Type Type, string Member), bool> _logged = new();

    /// <summary>The policy for a value that is serialized without a client's or an embedded node's options.</summary>
    public static ChangedValuePolicy Default { get; } = new(NullLogger.Instance, refuses: true);

    public static ChangedValuePolicy Lenient { get; } = new(NullLogger.Instance, refuses: false);

    public bool Refuses => refuses;

    /// <summary>
    /// Whether values need to be checked for changes in a serialization round trip. False if such a change would be
    /// neither refused nor logged.
    /// </summary>
    public bool IsEnabled => refuses || logger.IsEnabled(LogLevel.Warning);

    /// <summary>Whether reflection finds private fields. Native AOT keeps no metadata for them.</summary>
    public bool SeesPrivateFields { get; init; } = RuntimeFeature.IsDynamicCodeSupported;

    /// <returns>If the value must be refused, the problem of the first change; otherwise null.</returns>
    public string? Apply(Type type, ChangedMember[] changes)
    {
        if (refuses)
        {
            return changes.FirstOrDefault()?.Problem;
        }

        foreach (var change in changes)
        {
            var isFirst = _logged.TryAdd((type, change.Path.Split('.')[^1]), true);
            if (isFirst)
            {
                logger.ValueChanged(type, change.Problem);
            }
        }

        return null;
    }
}

/// <summary>A member of a value that differs after a round trip.</summary>
/// <param name="Path">The member's JSON path, without dictionary keys and array indexes.</param>
/// <param name="Problem">A message that names the member and the remedy.</param>
internal sealed record ChangedMember(string Path, string Problem);
