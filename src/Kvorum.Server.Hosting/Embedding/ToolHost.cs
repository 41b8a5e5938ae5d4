using System.Reflection;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Detects build and test tools, which run an application's startup code but must not use its real data.
/// </summary>
internal static class ToolHost
{
    /// <summary>Whether this process is a build-time OpenAPI generator of ASP.NET Core, Swashbuckle or NSwag.</summary>
    public static bool IsBuild { get; } = Assembly.GetEntryAssembly()?.GetName().Name
        is "GetDocument.Insider" or "dotnet-swagger" or "NSwag.AspNetCore.Launcher";

    /// <summary>
    /// Whether this process has loaded <c>WebApplicationFactory</c>. With <c>UseKestrel</c>, nothing else shows that a
    /// host is under test.
    /// </summary>
    public static bool HasTestFactory => AppDomain.CurrentDomain.GetAssemblies()
        .Any(assembly => assembly.GetName().Name == "Microsoft.AspNetCore.Mvc.Testing");

    /// <summary>
    /// Whether the host uses <c>WebApplicationFactory</c>'s test server. This inspects the service registrations
    /// instead of resolving <c>IServer</c>, which would create Kestrel too early.
    /// </summary>
    public static bool IsTest(IServiceCollection services) => services
        .Where(service => service.ServiceType == typeof(IServer) && !service.IsKeyedService)
        .Select(service => service.ImplementationType ?? service.ImplementationFactory?.Target?.GetType())
        .Any(IsTestType);

    /// <summary>
    /// Whether a type is the test server, or the factory that registers it. Base types are checked too, because users
    /// derive from the factory.
    /// </summary>
    private static bool IsTestType(Type? type) => type is not null
        && (type.Namespace is "Microsoft.AspNetCore.TestHost" or "Microsoft.AspNetCore.Mvc.Testing"
            || IsTestType(type.BaseType));
}
