using System.Reflection;
using System.Runtime.CompilerServices;
using Kvorum.Tidy.Assemblies;

namespace Kvorum.Tidy;

/// <summary>
/// PublicApiAnalyzers compares each public member with a project's PublicAPI files. These tests hold what it does not:
/// a released member stays, and a released type keeps its kind and its bases and demands no new member of its users.
/// </summary>
public sealed class PublicApiTests
{
    private const string ReleasedTypes = "tests/Kvorum.Tidy/ReleasedTypes.txt";

    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance
        | BindingFlags.Static | BindingFlags.DeclaredOnly;

    [Fact]
    public void No_released_member_is_marked_as_removed() => Findings.MustBeEmpty(
        [
            .. Repository.Files("PublicAPI.*.txt").SelectMany(Lines)
                .Where(line => line.StartsWith("*REMOVED*", StringComparison.Ordinal)),
        ],
        "This breaks programs built against a release. Keep each member: mark it [Obsolete], or add an overload:");

    [Fact]
    public void Released_types_keep_their_kind_their_bases_and_their_mandatory_members()
    {
        var built = Repository.Files("PublicAPI.Shipped.txt").SelectMany(TypesIn).SelectMany(Describe).ToList();
        Findings.MustBeEmpty(
            [.. Lines(ReleasedTypes).Except(built)],
            "This is no longer true, which breaks programs built against a release. Give new members a default:");

        if (Repository.IsRewriting)
        {
            Repository.Write(ReleasedTypes, string.Join('\n', built.Order(StringComparer.Ordinal)) + "\n");
        }

        Findings.MustBeEmpty([.. built.Except(Lines(ReleasedTypes))], $"Add to {ReleasedTypes} (KVORUM_REWRITE=1):");
    }

    private static string[] Lines(string path) => File.ReadAllLines(Repository.At(path));

    private static IEnumerable<Type> TypesIn(string shipped)
    {
        var names = Lines(shipped).Select(line => line.Split('<')[0]).ToHashSet(StringComparer.Ordinal);
        return Assembly.LoadFrom(BuiltAssembly.PathOf(shipped.Split('/')[1])).GetExportedTypes()
            .Where(type => names.Contains(type.ToString().Split('`')[0].Replace('+', '.')));
    }

    private static IEnumerable<string> Describe(Type type)
    {
        var kind = type switch
        {
            { IsEnum: true } => $"enum of {Enum.GetUnderlyingType(type).Name}",
            { IsInterface: true } => "interface",
            { IsValueType: true } => type.IsByRefLike ? "ref struct" : "struct",
            { IsAbstract: true } => type.IsSealed ? "static class" : "abstract class",
            _ => type.IsSealed ? "sealed class" : "class",
        };
        var mandatory = type.GetMembers(Declared)
            .Where(member => member is MethodInfo { IsAbstract: true }
                || (member is PropertyInfo or FieldInfo && member.IsDefined(typeof(RequiredMemberAttribute))))
            .Select(member => member.Name).Order(StringComparer.Ordinal);
        var bases = type.GetInterfaces().Append(type.IsValueType ? null : type.BaseType).OfType<Type>()
            .Where(parent => !type.IsEnum && parent.IsVisible && parent != typeof(object))
            .Where(parent => parent.Name != "IEquatable`1" || type.GetMember("PrintMembers", Declared).Length == 0);
        return bases.Select(parent => $"{type} : {parent}")
            .Append($"{type} is {kind} {{{string.Join(' ', mandatory)}}}");
    }
}
