using System.Reflection;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Server;

/// <summary>Recognizes the tools that run an application's startup code without meaning its data.</summary>
internal static class ToolHost
{
    /// <summary>Build-time OpenAPI generation, by the name that ASP.NET Core's documentation gives for it.</summary>
    public static bool IsBuild { get; } = Assembly.GetEntryAssembly()?.GetName().Name == "GetDocument.Insider";

    /// <summary>
    /// The host has <c>WebApplicationFactory</c>'s server. Resolving the server would create Kestrel too early.
    /// </summary>
    public static bool IsTest(IServiceCollection services) => services.Any(service =>
        service.ServiceType == typeof(IServer) && !service.IsKeyedService
        && service.ImplementationType?.FullName == "Microsoft.AspNetCore.TestHost.TestServer");
}
