using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// Decides what happens to a value in which a member would change in a serialization round trip: either a warning is
/// logged, or the value is refused. Thread-safe.
/// </summary>
internal sealed class ChangedValuePolicy(ILogger logger, bool refuses)
{
    /// <summary>
    /// The members for which a warning was logged. The set is bounded by the number of members that the application
    /// declares, because member paths contain no dictionary keys.
    /// </summary>
    private readonly ConcurrentDictionary<(Type Type, string Member), bool> _logged = new();

    /// <summary>Whether values need to be compared at all: false if changes are neither refused nor logged.</summary>
    public bool IsEnabled => refuses || logger.IsEnabled(LogLevel.Warning);

    /// <returns>The path of a member for which the value is refused; null to store it.</returns>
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
