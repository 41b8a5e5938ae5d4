using Kvorum.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Orleans.Hosting;

/// <summary>Keeps reminders in Kvorum.</summary>
public static class KvorumReminderExtensions
{
    /// <summary>Adds the reminder service, with its table in Kvorum.</summary>
    /// <param name="configure">
    /// Sets the options. If null, the default options and the application's registered <c>KvorumClient</c> are used.
    /// </param>
    public static ISiloBuilder UseKvorumReminderService(
        this ISiloBuilder builder, Action<KvorumReminderTableOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.UseKvorumReminderService(configure);
        return builder;
    }

    /// <summary>Adds the reminder service, with its table in Kvorum.</summary>
    /// <param name="configure">
    /// Sets the options. If null, the default options and the application's registered <c>KvorumClient</c> are used.
    /// </param>
    public static IServiceCollection UseKvorumReminderService(
        this IServiceCollection services, Action<KvorumReminderTableOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddReminders();
        return services
            .Configure(configure ?? (_ => { }))
            .AddSingleton<IReminderTable, KvorumReminderTable>()
            .AddTransient<IConfigurationValidator>(provider => new ProviderValidator(
                provider, provider.GetRequiredService<IOptions<KvorumReminderTableOptions>>().Value));
    }
}
