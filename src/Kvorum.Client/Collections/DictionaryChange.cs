namespace Kvorum.Client;

/// <summary>One change of a <see cref="DistributedDictionary{TValue}"/>.</summary>
/// <param name="Value">The new value, or for a removal the last value that could be deserialized.</param>
/// <param name="IsRemoved">The key was deleted or has expired.</param>
/// <param name="Revision">
/// The revision of the change. If a removal was detected only by reloading the dictionary, this is some revision at
/// which the key was absent.
/// </param>
public sealed record DictionaryChange<TValue>(string Key, TValue Value, bool IsRemoved, long Revision)
    where TValue : notnull
{
    public override string ToString() => IsRemoved ? $"{Key} removed" : $"{Key}: {Value}";
}
