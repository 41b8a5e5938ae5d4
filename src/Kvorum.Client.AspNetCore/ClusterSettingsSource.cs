using Microsoft.Extensions.Configuration;

namespace Kvorum.Client;

internal sealed class ClusterSettingsSource(Func<ClusterConfiguration> create) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder) => create();
}
