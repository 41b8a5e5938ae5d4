namespace Kvorum.Orleans;

/// <summary>
/// Makes startup fail if a provider's options are invalid. It creates a connection object, which validates the options
/// without contacting the cluster.
/// </summary>
internal sealed class ProviderValidator(IServiceProvider services, KvorumProviderOptions options, string? name = null)
    : IConfigurationValidator
{
    public void ValidateConfiguration() => new ProviderConnection(services, options, name).Dispose();
}
