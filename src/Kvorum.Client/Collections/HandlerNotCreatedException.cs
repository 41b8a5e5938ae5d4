namespace Kvorum.Client;

/// <summary>
/// Tells a queue worker that its handler could not be constructed. The worker then returns the item without using an
/// attempt, and pauses. Thrown by <c>Kvorum.Client.AspNetCore</c>.
/// </summary>
internal sealed class HandlerNotCreatedException(Exception cause)
    : Exception("The handler cannot be constructed.", cause);
