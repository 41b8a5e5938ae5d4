using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client;

/// <summary>Shares ASP.NET Core's Data Protection keys among the instances of an application.</summary>
public static class KvorumDataProtection
{
    /// <summary>The default name (key prefix) under which the Data Protection keys are stored.</summary>
    public const string DefaultName = "DataProtection-Keys";

    /// <summary>
    /// Stores the key ring in the cluster, through the client of <c>AddKvorumClient</c>. The instances must also agree
    /// on <c>SetApplicationName</c>. Keys are stored unencrypted unless a <c>ProtectKeysWith</c> method is called.
    /// </summary>
    /// <param name="name">The keys are stored below <c>name/</c>.</param>
    public static IDataProtectionBuilder PersistKeysToKvorum(
        this IDataProtectionBuilder builder, string name = DefaultName) =>
        Persist(builder, provider => provider.GetRequiredService<KvorumClient>(), name);

    /// <summary>Stores the key ring in the cluster, through a client that the caller disposes.</summary>
    /// <param name="name">The keys are stored below <c>name/</c>.</param>
    public static IDataProtectionBuilder PersistKeysToKvorum(
        this IDataProtectionBuilder builder, KvorumClient client, string name = DefaultName)
    {
        ArgumentNullException.ThrowIfNull(client);
        return Persist(builder, _ => client, name);
    }

    private static IDataProtectionBuilder Persist(
        IDataProtectionBuilder builder, Func<IServiceProvider, KvorumClient> client, string name)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        builder.Services.AddOptions<KeyManagementOptions>()
            .Configure<IServiceProvider>((options, provider) =>
                options.XmlRepository = new KeyRingRepository(client(provider), name))
            .ValidateOnStart(); // Fail at startup, not on the first request, if the client is missing or misconfigured.
        return builder;
    }
}
