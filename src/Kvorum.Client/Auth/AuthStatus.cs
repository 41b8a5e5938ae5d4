namespace Kvorum.Client;

/// <summary>Whether a cluster requires authentication.</summary>
/// <param name="Revision">Increases with every change of a user or a role.</param>
public sealed record AuthStatus(bool IsEnabled, long Revision);
