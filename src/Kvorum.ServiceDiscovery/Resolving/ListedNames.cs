namespace Kvorum.Client;

/// <summary>The arguments of one call of <c>AddKvorumServiceDiscovery</c>.</summary>
internal sealed record ListedNames(string KeyPrefix, IReadOnlyList<string> Names)
{
    /// <exception cref="ArgumentException">There is no name, or one is invalid or has another prefix.</exception>
    public void Validate(IEnumerable<ListedNames> earlier, string parameter)
    {
        if (Names.Count == 0)
        {
            throw new ArgumentException("Expected the name of at least one service to resolve, found none.", parameter);
        }

        foreach (var name in Names)
        {
            ServiceNames.RequireName(name, parameter);
        }

        foreach (var other in earlier.Where(other => other.KeyPrefix != KeyPrefix))
        {
            if (other.Names.Intersect(Names).FirstOrDefault() is { } name)
            {
                throw new ArgumentException(
                    $"The service '{name}' is listed under the prefixes {Log.Quote(other.KeyPrefix)} and "
                    + $"{Log.Quote(KeyPrefix)}. Keep one of them.",
                    parameter);
            }
        }
    }
}
