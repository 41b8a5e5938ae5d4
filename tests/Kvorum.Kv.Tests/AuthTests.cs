using Kvorum.Raft;
using static Kvorum.Kv.AuthAction;
using static Kvorum.Kv.CommandStatus;
using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Administration, checks at apply time, tokens and limits.</summary>
public sealed class AuthTests : IDisposable
{
    private readonly TestMachine _test = Protected(MemoryEngine.Create());

    private AuthState Auth => _test.Machine.Auth;

    public void Dispose() => _test.Dispose();

    [Fact]
    public void Changes_have_etcds_errors_and_revisions()
    {
        (AuthChange Change, CommandStatus Status, ulong Revisions)[] steps =
        [
            (Change(Enable), Ok, 0), (Change(AddUser), UserEmpty, 0), (Change(AddUser, "bob"), UserExists, 0),
            (Change(AddUser, "a\n"), InvalidAuthChange, 0), (Change(AddRole, role: "\u0085"), InvalidAuthChange, 0),
            (Change(AddRole), RoleEmpty, 0), (Change(AddRole, role: "bob"), RoleExists, 0),
            (Change(DeleteUser, "root"), InvalidAuthChange, 0), (Change(DeleteRole, "", "root"), InvalidAuthChange, 0),
            (Change(RevokeRole, "root", "root"), InvalidAuthChange, 0), (Change(GrantRole, "x", "x"), UserNotFound, 0),
            (Change(GrantRole, "bob", "x"), RoleNotFound, 0), (Change(GrantRole, "bob", "bob"), Ok, 0),
            (Change(GrantPermission), PermissionMissing, 0), (Grant("x", KeyAccess.Read, ""), InvalidAuthChange, 0),
            (Grant("x", KeyAccess.Read, "a", "a"), InvalidAuthChange, 0), (Revoke("x", "a"), RoleNotFound, 0),
            (Grant("bob", KeyAccess.Read, "a", "b"), Ok, 1), (Revoke("bob", "a"), PermissionNotGranted, 0),
            (Change(DeleteRole, role: "bob"), Ok, 1), (Change(RevokeRole, "bob", "bob"), RoleNotGranted, 0),
            (Change(Disable), Ok, 1), (Change(Disable), Ok, 0), (Change(DeleteRole, role: "root"), Ok, 1),
            (Change(Enable), RootRoleMissing, 0), (Change(GrantRole, "root", "root"), Ok, 1),
            (Change(DeleteUser, "root"), Ok, 1), (Change(Enable), RootUserMissing, 0),
        ];
        Assert.All(steps, step => Assert.Equal(
            (new CommandResult(step.Status, 1), Auth.Revision + step.Revisions),
            (_test.As("root", step.Change), Auth.Revision)));
    }

    [Theory]
    [InlineData("bob", null)]
    [InlineData("root", "$hash")]
    public void Of_the_users_without_a_password_only_root_can_get_one(string user, string? hash)
    {
        _test.Do(Change(Disable), Change(DeleteUser, user), Change(AddUser, user) with { PasswordHash = null });
        _test.Do(Change(ChangePassword, user));
        Assert.Equal(hash, Auth.FindUser(user)!.PasswordHash);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_part_of_a_command_needs_its_permission(bool isInUntakenNestedBranch)
    {
        _test.Do(Grant("alice", KeyAccess.Read, "r", "s"), Grant("alice", KeyAccess.Write, "w", "x"));
        _test.Do(Grant("bob", KeyAccess.ReadWrite, "\0", "\0"), new LeaseGrant(1, 9), PutOf("r") with { Lease = 1 });
        var compare = new Compare(Bytes("r"), CompareTarget.Version, CompareOperator.Equal);
        (bool IsAllowed, TxnOperation Operation)[] cases =
        [
            (true, new() { Put = PutOf("w") }), (false, new() { Put = PutOf("r1") }),
            (false, new() { Put = PutOf("w") with { ReturnPrevious = true } }),
            (false, new() { Put = PutOf("w") with { Lease = 1 } }),
            (true, new() { Append = new(Bytes("w2"), default) }), (false, new() { Append = new(Bytes("r2"), default) }),
            (true, new() { DeleteRange = new(Bytes("w"), Bytes("x")) }),
            (false, new() { DeleteRange = new(Bytes("w"), Bytes("\0")) }),
            (false, new() { DeleteRange = new(Bytes("w"), default) { ReturnPrevious = true } }),
            (true, new() { Range = new(Bytes("r"), Bytes("s")) }), (false, new() { Range = new(Bytes("w"), default) }),
            (true, new() { Txn = new([compare], [], []) }),
            (false, new() { Txn = new([compare with { RangeEnd = Bytes("t") }], [], []) }),
        ];
        Assert.All(cases, item =>
        {
            var txn = new Txn([], [item.Operation], []);
            var command = isInUntakenNestedBranch ? new Txn([], [], [new() { Txn = txn }]) : item.Operation.Command;
            var revision = _test.Machine.Revision;
            Assert.Equal(UserEmpty, _test.Apply(command ??= txn).Status);
            Assert.Equal(item.IsAllowed ? Ok : PermissionDenied, _test.As("alice", command).Status);
            Assert.True(item.IsAllowed || _test.Machine.Revision == revision);
            Assert.Equal((Ok, Ok), (_test.As("bob", command).Status, _test.As("root", command).Status));
        });
    }

    [Fact]
    public void A_lease_needs_its_keys_and_administration_needs_root()
    {
        _test.Do(Grant("bob", KeyAccess.ReadWrite, "\0", "\0"));
        Assert.Equal(Ok, _test.As("alice", new LeaseGrant(1, 9)).Status);
        _test.Do(PutOf("k") with { Lease = 1 });
        Assert.Equal([false, true, true], Auth.Users.Select(_test.Machine.AreLeasedKeysReadable));
        Assert.All<Command>([new LeaseRenew(1), new LeaseRevoke(1)], command =>
            Assert.Equal((PermissionDenied, Ok), (_test.As("alice", command).Status, _test.As("bob", command).Status)));
        var alarm = new SetAlarm(new Alarm(1, AlarmKind.Corrupt), IsRaised: true);
        Assert.All<Command>([new Compact(2), alarm, Change(ChangePassword, "bob")], command =>
            Assert.Equal((PermissionDenied, Ok), (_test.As("bob", command).Status, _test.As("root", command).Status)));
        Assert.Equal(Ok, _test.Apply(new ExpireSessions(1)).Status);
    }

    [Fact]
    public void Only_a_new_password_or_a_deletion_outdates_an_identity()
    {
        var put = PutOf("k") with { Identity = new("bob", Auth.Revision) };
        _test.Do(Grant("bob", KeyAccess.Write, "k"), Change(ChangePassword, "alice"));
        Assert.Equal(Ok, _test.Apply(put).Status);
        _test.Do(Change(ChangePassword, "bob"));
        Assert.Equal(AuthRevisionOld, _test.Apply(put).Status);
        _test.Do(Change(DeleteUser, "bob"));
        Assert.Equal(PermissionDenied, _test.Apply(put).Status);
        Assert.Equal(UserNotFound, _test.As("bob", Change(Disable)).Status);
        _test.Do(Change(AddUser, "bob"), Change(GrantRole, "bob", "bob"));
        Assert.Equal(AuthRevisionOld, _test.Apply(put).Status);
        Assert.Equal(UserEmpty, _test.Apply(put with { Identity = new("", 0) }).Status);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_session_records_no_refusal_and_repeats_a_result_only_to_its_user(bool returnsPrevious)
    {
        var put = PutOf("k") with { Session = new(7, 1), ReturnPrevious = returnsPrevious };
        Assert.Equal((UserEmpty, PermissionDenied), (_test.Apply(put).Status, _test.As("bob", put).Status));
        _test.Do(Grant("bob", KeyAccess.ReadWrite, "k"));
        Assert.Equal(new CommandResult(Ok, 2), _test.As("bob", put));
        _test.Do(Revoke("bob", "k"));
        Assert.Equal(new CommandResult(Ok, 2), _test.As("bob", put));
        Assert.Equal(SequenceReused, _test.As("root", put).Status);
        _test.Do(put with { Session = new(8, 1) });
        Assert.Equal(new CommandResult(UserEmpty, 3), _test.Apply(put with { Session = new(8, 1) }));
    }

    [Theory]
    [InlineData(-1, true)]
    [InlineData(0, true)]
    [InlineData(1, true)]
    [InlineData(2, false)] // After both, only the missing permission tells.
    public void A_user_who_is_created_again_gets_no_result_of_the_former(int restartsAt, bool isPermitted)
    {
        var put = PutOf("k") with { Session = new(7, 1), ReturnPrevious = true };
        _test.Do(Grant("bob", KeyAccess.ReadWrite, "k"), PutOf("k"));
        RestartAt(0);
        Assert.NotNull(_test.As("bob", put).Detail);
        RestartAt(1);
        _test.Do(Change(ChangePassword, "bob"));
        Assert.NotNull(_test.As("bob", put).Detail);
        Assert.False(_test.Machine.IsLastResultWithheld);

        _test.Do(Change(DeleteUser, "bob"), Change(AddUser, "bob"));
        _test.Do(Change(GrantRole, "bob", isPermitted ? "bob" : "alice"));
        RestartAt(2);

        Assert.Equal(Ok, _test.As("bob", put).Status); // The state hash covers it, so all replicas must agree.
        Assert.True(_test.Machine.IsLastResultWithheld);
        _test.Do(Change(GrantRole, "bob", "bob"));
        var own = put with { Session = new(7, 2) };
        Assert.Equal((4, 4), (_test.As("bob", own).Revision, _test.As("bob", own).Revision));
        Assert.Equal((Ok, false), (_test.As("bob", own).Status, _test.Machine.IsLastResultWithheld));

        void RestartAt(int step)
        {
            if (step == restartsAt)
            {
                _test.Machine.Restore(Source(_test.Snapshot()));
            }
        }
    }

    [Fact]
    public void A_new_clusters_state_has_no_tokens_and_no_member_secret()
    {
        Issue("bob", 1, expiresAt: 9);
        _test.Do(new TokenChange(TokenAction.SetMemberSecret, 5));
        using var capture = _test.Machine.Capture();
        capture.DropSecrets();
        using var next = new TestMachine();

        next.Machine.Restore(Source(Snapshot(capture)));

        var auth = next.Machine.Auth;
        Assert.Equal((0, 0, true, 3), (auth.TokenCount, (int)auth.MemberSecret, auth.IsEnabled, auth.Users.Count()));
    }

    [Fact]
    public void A_grant_becomes_visible_after_the_deletes_before_it()
    {
        _test.Do(PutOf("secret"));
        _test.Machine.Publish();
        _test.Do(new DeleteRange(Bytes("secret"), default), Grant("bob", KeyAccess.Read, "secret"));
        Assert.Equal(0, _test.Engine.KeyCount);
    }

    [Theory]
    [InlineData(ChangePassword, 1)]
    [InlineData(DeleteUser, 1)]
    [InlineData(Disable, 0)]
    [InlineData(RevokeRole, 2)]
    internal void Tokens_end_with_the_credentials(AuthAction action, int left)
    {
        Issue("alice", 1, expiresAt: 9);
        Issue("bob", 2, expiresAt: 9);
        _test.Do(Change(action, "bob", "bob"));
        Assert.Equal((left, left == 2), (Auth.TokenCount, Auth.FindToken(2) is not null));
    }

    [Fact]
    public void A_token_belongs_to_its_user_and_stays_revoked()
    {
        var (extend, revision) = (new TokenChange(TokenAction.Extend, 1, ExpiresAt: 20), Auth.Revision);
        Issue("bob", 1, expiresAt: 10);
        Issue("bob", 2, expiresAt: 10);
        Assert.Equal((PermissionDenied, Ok), (_test.As("alice", extend).Status, _test.As("bob", extend).Status));
        _test.As("alice", new TokenChange(TokenAction.Issue, 3, Now: 15, ExpiresAt: 30));
        Assert.Equal((new AuthToken("bob", 20), null), (Auth.FindToken(1), Auth.FindToken(2)));
        _test.As("bob", new TokenChange(TokenAction.Revoke, 1));
        Assert.Equal((0, 1, revision), (_test.As("bob", extend).Count, Auth.TokenCount, Auth.Revision));
    }

    [Fact]
    public void The_member_secret_is_set_once_and_by_no_user()
    {
        var set = new TokenChange(TokenAction.SetMemberSecret, 123456789);
        Assert.Equal(PermissionDenied, _test.As("root", set).Status);
        _test.Do(set, set with { Digest = 5 });
        Assert.Equal(set.Digest, Auth.MemberSecret);
        Assert.DoesNotMatch("123456789|hash", $"{set} {Auth} {Auth.FindUser("bob")} {Change(AddUser, "bob")}");
    }

    [Fact]
    public void A_flood_of_logins_evicts_only_its_own_tokens()
    {
        Issue("alice", 0, expiresAt: 0);
        for (var i = 1u; i <= AuthLimits.TokensMax; i++)
        {
            Issue("bob", i, expiresAt: i);
        }

        Assert.Equal(AuthLimits.TokensMax, Auth.TokenCount);
        Assert.Equal(("alice", null), (Auth.FindToken(0)?.User, Auth.FindToken(1)));
    }

    [Theory]
    [InlineData(AddUser, AuthLimits.UsersMax, 0, 0, 0, 0)]
    [InlineData(AddRole, 0, AuthLimits.RolesMax, 0, 0, 0)]
    [InlineData(GrantRole, 1, AuthLimits.RolesPerUserMax, AuthLimits.RolesPerUserMax, 0, 0)]
    [InlineData(GrantPermission, 0, 1, 0, AuthLimits.PermissionsPerRoleMax, 1)]
    [InlineData(GrantPermission, 0, 1, 0, 15, KvLimits.KeyBytesMax)]
    [InlineData(GrantPermission, 0, 51, 0, 1, KvLimits.KeyBytesMax)]
    internal void A_full_state_is_restored_and_refuses_to_grow(
        AuthAction action, int users, int roles, int rolesPerUser, int permissions, int keyBytes)
    {
        static IEnumerable<string> Names(int count) => Enumerable.Range(0, count).Select(i => $"n{i}");
        var permission = new KeyPermission(KeyAccess.Read, new byte[keyBytes], default);
        using var initial = new InitialState();
        initial.Auth = AuthState.Create(
            isEnabled: false, 1, Names(users).Select(name => new AuthUser(name, null, Names(rolesPerUser), 1)),
            Names(roles).Select(name => new AuthRole(name, [.. Enumerable.Repeat(permission, permissions)])));
        using var capture = initial.Capture(1, 0);
        using var bytes = new MemoryStream();
        capture.WriteTo(bytes.Write);
        _test.Machine.Restore(Source(bytes.ToArray()));

        var before = Auth;
        var change = action is GrantPermission
            ? Grant("n0", KeyAccess.Read, new string('k', keyBytes))
            : Change(action, action is AddUser ? "new" : "n0", "root");
        Assert.Equal((AuthLimitExceeded, before), (_test.Apply(change).Status, Auth));
    }

    [Fact]
    public void What_cannot_be_encoded_is_not_proposed() => Assert.All<Command>(
        [
            Change(AddUser, new string('é', 128)), Change(AddRole, role: "\uD800"), Change((AuthAction)11),
            Change(AddUser) with { PasswordHash = new string('h', 256) }, new TokenChange((TokenAction)4, 0),
            Grant("r", (KeyAccess)4, "k"), Grant("r", KeyAccess.Read, new string('k', 65_536)),
            PutOf("k") with { Identity = new(new string('u', 256), 1) },
            new Txn([], [new() { Put = PutOf("k") with { Identity = AuthIdentity.Trusted } }], []),
        ],
        command => Assert.Contains("expected", CommandValidation.Check(command)));

    [Fact]
    public void Checking_a_put_allocates_nothing()
    {
        _test.Do(Grant("bob", KeyAccess.Write, "a"), Grant("alice", KeyAccess.Write, "k"));
        _test.Do(Change(GrantRole, "bob", "alice"));
        var payload = Encode(PutOf("k") with { Identity = new("bob", Auth.Revision) });
        var least = Enumerable.Range(0, 10).Min(_ =>
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            _test.Machine.Apply(new(new EntryId(new Term(1), _test.Machine.Applied.Next), EntryKind.Command, payload));
            return GC.GetAllocatedBytesForCurrentThread() - before;
        });
        Assert.Equal((0, 11), (least, _test.Machine.Revision));
    }

    private static Put PutOf(string key) => new(Bytes(key), Bytes("v"));

    private void Issue(string user, UInt128 digest, long expiresAt) =>
        Assert.Equal(Ok, _test.As(user, new TokenChange(TokenAction.Issue, digest, 0, expiresAt)).Status);
}
