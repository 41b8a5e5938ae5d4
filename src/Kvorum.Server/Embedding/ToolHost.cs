using System.Reflection;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Server;

/// <summary>Recognizes the tools that run an application's startup code without meaning its data.</summary>
internal static class ToolHost
{
    /// <summary>Build-time OpenAPI generation by ASP.NET Core, Swashbuckle or NSwag.</summary>
    public static bool IsBuild { get; } = Assembly.GetEntryAssembly()?.GetName().Name
        is "GetDocument.Insider" or "dotnet-swagger" or "NSwag.AspNetCore.Launcher";

    /// <summary>
    /// The host has <c>WebApplicationFactory</c>'s server. Resolving the server would create Kestrel too early.
    /// </summary>
    public static bool IsTest(IServiceCollection services) => services
        .Where(service => service.ServiceType == typeof(IServer) && !service.IsKeyedService)
        .Select(service => service.ImplementationType ?? service.ImplementationFactory?.Target?.GetType())
        .Any(IsTestType);

    /// <summary>The server is registered by its type, or by a method of the factory, which users derive from.</summary>
    private static bool IsTestType(Type? type) => type is not null
        && (type.Namespace is "Microsoft.AspNetCore.TestHost" or "Microsoft.AspNetCore.Mvc.Testing"
            || IsTestType(type.BaseType));
}
