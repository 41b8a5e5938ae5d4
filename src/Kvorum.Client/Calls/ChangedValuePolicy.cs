using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>Logs or refuses the values that would be read back with a changed member. Thread-safe.</summary>
internal sealed class ChangedValuePolicy(ILogger logger, bool refuses)
{
    /// <summary>The program's declarations limit this set, because the paths contain no dictionary keys.</summary>
    private readonly ConcurrentDictionary<(Type Type, string Member), bool> _logged = new();

    /// <summary>False if the result of a comparison would not be used.</summary>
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
