using System.Reflection;
using System.Text.RegularExpressions;
using Kvorum.Tidy.Assemblies;

namespace Kvorum.Tidy;

/// <summary>The API is what the PublicAPI files list. It stays small, and needs no type outside them.</summary>
public sealed class PublicApiTests
{
    private const int TypesMax = 200;

    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance
        | BindingFlags.Static | BindingFlags.DeclaredOnly;

    private static readonly string[] WithApi =
        [.. Repository.Files("PublicAPI.Shipped.txt").Select(path => path.Split('/')[1])];

    [Fact]
    public void The_lists_have_at_most_200_types() => Assert.InRange(
        Repository.Files("PublicAPI.*.txt").SelectMany(path => File.ReadLines(Repository.At(path)))
            .Count(line => Regex.IsMatch(line, @"^[\w.]+(<[\w, ]+>)?$")),
        WithApi.Length, TypesMax);

    [Fact]
    public void No_public_signature_mentions_an_assembly_without_API() => Findings.MustBeEmpty(
        [.. WithApi.SelectMany(ExportedBy).SelectMany(Leaks)], "Make the member internal, or use another type:");

    [Fact]
    public void A_signature_with_a_type_of_Raft_is_found() =>
        Assert.Contains("Kvorum.Raft.Membership mentions Kvorum.Raft.NodeId", Leaks(typeof(Raft.Membership)));

    [Fact]
    public void A_project_of_the_server_without_a_list_has_no_public_type() => Findings.MustBeEmpty(
        [
            .. Repository.Files("Kvorum.Server*.csproj").Select(path => path.Split('/'))
                .Where(path => path[0] == "src").Select(path => path[1]).Except(WithApi)
                .SelectMany(ExportedBy).Select(type => $"{type}"),
        ],
        "Make it internal:");

    private static Type[] ExportedBy(string name) => Assembly.LoadFrom(BuiltAssembly.PathOf(name)).GetExportedTypes();

    private static IEnumerable<string> Leaks(Type type) =>
        from used in type.GetMembers(Declared).SelectMany(SignatureOf).Concat(type.GetInterfaces())
            .Append(type.BaseType ?? typeof(object)).SelectMany(PartsOf).Distinct()
        let owner = used.Assembly.GetName().Name ?? ""
        where owner.StartsWith("Kvorum", StringComparison.Ordinal) && !WithApi.Contains(owner)
        select $"{type} mentions {used}";

    private static IEnumerable<Type> SignatureOf(MemberInfo member) => member switch
    {
        MethodBase method when method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly =>
            method.GetParameters().Select(parameter => parameter.ParameterType)
                .Append((method as MethodInfo)?.ReturnType ?? typeof(void)),
        FieldInfo field when field.IsPublic || field.IsFamily || field.IsFamilyOrAssembly => [field.FieldType],
        _ => [],
    };

    private static IEnumerable<Type> PartsOf(Type type) => type.GetElementType() is { } element
        ? PartsOf(element)
        : type.GenericTypeArguments.SelectMany(PartsOf).Append(type);
}
