namespace Kvorum.Server.Security;

/// <summary>
/// A request feature for a caller of mapped routes whom the application has not authorized. Only Kvorum's
/// authentication admits such a caller, so an open stream loses its access if that is disabled.
/// </summary>
internal sealed class UncheckedCaller
{
    public static UncheckedCaller Instance { get; } = new();
}
