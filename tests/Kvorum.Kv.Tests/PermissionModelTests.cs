using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Range permissions against a model that lists every key.</summary>
public class PermissionModelTests
{
    /// <summary>One byte longer than any bound, so that every gap between bounds has a key.</summary>
    private static readonly string[] Keys = [.. KeysUpTo(3).Order(StringComparer.Ordinal)];

    private static readonly string[] Bounds = [.. KeysUpTo(2)];
    private static readonly string[] Roles = ["alice", "bob", "third"];

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 10)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_range_is_permitted_exactly_if_each_of_its_keys_is(int seed)
    {
        var random = new Random(seed);
        using var test = Protected();
        test.Do(Change(AuthAction.AddRole, role: "third"));
        HashSet<string> held = ["alice"];
        Dictionary<(string Role, string Key, string End), KeyAccess> grants = [];
        for (var step = 0; step < 40; step++)
        {
            var (role, key, end) = (Pick(Roles), Pick(Bounds), random.Next(3) == 0 ? "" : Pick(Bounds));
            if (random.Next(6) == 0)
            {
                held.SymmetricExceptWith([role]);
                test.Do(Change(held.Contains(role) ? AuthAction.GrantRole : AuthAction.RevokeRole, "alice", role));
            }
            else if (random.Next(20) < grants.Count)
            {
                grants.Remove((role, key, end) = Pick([.. grants.Keys]));
                test.Do(Revoke(role, key, end));
            }
            else if (KeysIn(key, end).Any())
            {
                test.Do(Grant(role, grants[(role, key, end)] = (KeyAccess)random.Next(1, 4), key, end));
            }

            Compare(test.Machine.Auth.FindUser("alice")!, Allowed(KeyAccess.Read), Allowed(KeyAccess.Write), random);
        }

        T Pick<T>(T[] items) => items[random.Next(items.Length)];

        HashSet<string> Allowed(KeyAccess access) =>
        [
            .. grants.Where(grant => held.Contains(grant.Key.Role) && grant.Value.HasFlag(access))
                .SelectMany(grant => KeysIn(grant.Key.Key, grant.Key.End)),
        ];
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Long_keys_with_shared_prefixes_are_found_like_short_ones(int seed)
    {
        var random = new Random(seed);
        byte[] Key(int shared) =>
            [.. "/registry/"u8[..shared], .. random.GetItems<byte>([0, 255, 255], random.Next(1, 14))];
        var granted = Enumerable.Range(0, seed * seed * 3).Select(_ => Key(seed - 1))
            .Select(key => new KeyPermission(KeyAccess.Read, key, key.Length % 2 == 0 ? [] : (byte[])[.. key, 0, 1]))
            .ToArray();
        var set = KeySet.Of(granted, KeyAccess.Read);

        foreach (var key in Enumerable.Range(0, 2_000).Select(i => Key(i % 2 == 0 ? seed - 1 : random.Next(11))))
        {
            Assert.Equal(granted.Any(one => RangeQuery.Contains(one.Key.Span, one.End.Span, key)), set.Covers(key, []));
        }
    }

    private static void Compare(AuthUser user, HashSet<string> readable, HashSet<string> writable, Random random)
    {
        foreach (var (key, end) in Bounds.SelectMany(_ => Bounds.Append(""), (key, end) => (key, end)))
        {
            string[] keys = [key, .. KeysIn(key, end)];
            var (reads, writes) = (readable.IsSupersetOf(keys), writable.IsSupersetOf(keys));
            bool Permits(KeyAccess access) => user.Permits(access, Bytes(key).Span, Bytes(end).Span);
            Assert.Equal(
                (reads, writes, reads && writes),
                (Permits(KeyAccess.Read), Permits(KeyAccess.Write), Permits(KeyAccess.ReadWrite)));
        }

        Assert.Equal(
            Keys.Where(readable.Contains),
            user.Readable.SelectMany(range => KeysIn(Text(range.Key.Span), Text(range.End.Span))),
            StringComparer.Ordinal);
        string[] leased = [.. readable.Where(_ => random.Next(2) == 0), .. random.GetItems(Keys, random.Next(2))];
        var lease = new SortedSet<byte[]>(leased.Select(key => Bytes(key).ToArray()), ByteArrayOrder.Instance);
        Assert.Equal(readable.IsSupersetOf(leased), user.ReadableKeys.Covers(lease));
    }

    private static IEnumerable<string> KeysUpTo(int length) =>
        length == 0 ? [] : KeysUpTo(length - 1).Append("").SelectMany(_ => "\0ab", (prefix, last) => prefix + last);

    private static IEnumerable<string> KeysIn(string start, string end) => Keys.Where(key => end.Length == 0
        ? key == start
        : string.CompareOrdinal(start, key) <= 0 && (end == "\0" || string.CompareOrdinal(key, end) < 0));
}
