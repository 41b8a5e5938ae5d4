namespace Kvorum.Orleans;

/// <summary>Fails startup on wrong options. Creating a connection checks them and sends nothing.</summary>
internal sealed class ProviderValidator(IServiceProvider services, KvorumProviderOptions options, string? name = null)
    : IConfigurationValidator
{
    public void ValidateConfiguration() => new ProviderConnection(services, options, name).Dispose();
}
