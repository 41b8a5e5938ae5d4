using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// Handles a value that has a field or property which would not survive serialization and deserialization unchanged. It
/// either logs a warning or refuses the value. Thread-safe.
/// </summary>
internal sealed class ChangedValuePolicy(ILogger logger, bool refuses)
{
    /// <summary>
    /// The fields and properties for which a warning has been logged. The set cannot grow beyond the number that the
    /// application's types declare, because the paths that identify them contain no dictionary keys.
    /// </summary>
    private readonly ConcurrentDictionary<(Type Type, string Member), bool> _logged = new();

    /// <summary>
    /// Whether values need to be checked for changes in a serialization round trip. False if such a change would be
    /// neither refused nor logged.
    /// </summary>
    public bool IsEnabled => refuses || logger.IsEnabled(LogLevel.Warning);

    /// <returns>
    /// If the value must be refused, the path of the first field or property that would change; otherwise null.
    /// </returns>
    public string? Apply(Type type, string[] changedPaths)
    {
        if (refuses)
        {
            return changedPaths.FirstOrDefault();
        }

        foreach (var path in changedPaths)
        {
            var isFirst = _logged.TryAdd((type, path.Split('.')[^1]), true);
            if (isFirst)
            {
                logger.ValueChanged(type, path);
            }
        }

        return null;
    }
}
