using Kvorum.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace Kvorum.Orleans;

/// <summary>Reads options from a provider's configuration section, such as <c>Orleans:Clustering</c>.</summary>
internal sealed class ProviderSettings(IConfigurationSection section, IServiceProvider services)
{
    /// <summary>Aspire derives this <c>ProviderType</c> from the name of the class <c>KvorumResource</c>.</summary>
    public const string ProviderType = "Kvorum";

    public static KvorumClientOptions ParseConnectionString(string text, string setting)
    {
        try
        {
            return KvorumClientOptions.Parse(text);
        }
        catch (ArgumentException e)
        {
            throw new OrleansConfigurationException($"Invalid {setting}: {e.Message}");
        }
    }

    public void ApplyTo(KvorumProviderOptions options)
    {
        if (Keyed<KvorumClient>("ServiceKey") is { } client)
        {
            options.Client = client;
        }
        else if (section["ConnectionString"] is [_, ..] text)
        {
            options.ClientOptions = ParseConnectionString(text, $"{section.Path}:ConnectionString");
        }
        else if (section["ConnectionName"] is [_, ..] name)
        {
            var setting = $"ConnectionStrings:{name}";
            options.ClientOptions = services.GetRequiredService<IConfiguration>()[setting] is [_, ..] named
                ? ParseConnectionString(named, setting)
                : throw new OrleansConfigurationException(
                    $"Invalid {section.Path}:ConnectionName: expected the setting {setting}, found none.");
        }

        options.KeyPrefix = section[nameof(options.KeyPrefix)] ?? options.KeyPrefix;
        options.StartTimeout = section.GetValue(nameof(options.StartTimeout), options.StartTimeout);
        if (options is KvorumStorageOptions storage)
        {
            storage.DeleteStateOnClear =
                section.GetValue(nameof(storage.DeleteStateOnClear), storage.DeleteStateOnClear);
            storage.InitStage = section.GetValue(nameof(storage.InitStage), storage.InitStage);
            storage.RequestBytesMax = section.GetValue(nameof(storage.RequestBytesMax), storage.RequestBytesMax);
            storage.GrainStorageSerializer =
                Keyed<IGrainStorageSerializer>("SerializerKey") ?? storage.GrainStorageSerializer;
        }
    }

    private T? Keyed<T>(string setting)
        where T : class => section[setting] is [_, ..] key
        ? services.GetKeyedService<T>(key) ?? throw new OrleansConfigurationException(
            $"Invalid {section.Path}:{setting}: expected a keyed {typeof(T).Name} service named '{key}', found none.")
        : null;
}
