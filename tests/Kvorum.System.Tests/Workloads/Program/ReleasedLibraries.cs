using System.Reflection;
using System.Runtime.Loader;

namespace Kvorum.Workloads;

/// <summary>Loads this assembly again, bound to the libraries in a folder. That saves compiling it for each.</summary>
internal sealed class ReleasedLibraries(string folder) : AssemblyLoadContext
{
    /// <summary>Returns the copy of a static method that uses those libraries.</summary>
    public T Bind<T>(T method)
        where T : Delegate
    {
        var module = LoadFromAssemblyPath(method.Method.Module.Assembly.Location).ManifestModule;
        return (module.ResolveMethod(method.Method.MetadataToken) as MethodInfo)?.CreateDelegate<T>()
            ?? throw new MissingMethodException(method.Method.Name);
    }

    protected override Assembly? Load(AssemblyName name) => name.Name?.Split('.') is ["Kvorum" or "Google", ..]
        ? LoadFromAssemblyPath(Path.Combine(folder, $"{name.Name}.dll"))
        : null;
}
