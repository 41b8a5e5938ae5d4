using System.Text;
using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// A simulated administrator who either enables authentication and changes permissions, or (with <c>changesQuotas</c>)
/// changes quotas. Requests go to random nodes, and their results are ignored.
/// </summary>
internal sealed class SimAdministrator(SimWorld world, SimPlan plan, SimNode[] nodes, bool changesQuotas = false)
{
    /// <summary>The user names. Each user has a role of the same name.</summary>
    private static readonly string[] Users = ["even", "odd"];

    private static readonly KeyPermission AllKeys = new(KeyAccess.ReadWrite, new byte[1], new byte[1]);

    private readonly RandomSequence _rng = new(world.Rng, RandomStreamId.Auth, changesQuotas ? 1u : 0u);

    private readonly byte[][] _keys =
    [
        [0],
        .. plan.Operations.SelectMany(operation => operation.Steps).Where(step => step.Kind <= StepKind.CompareValue)
            .Select(step => step.Key).Distinct().Select(Encoding.UTF8.GetBytes),
    ];

    public static AuthIdentity IdentityOf(int client) => new(Users[client % Users.Length], ulong.MaxValue);

    public void ScheduleNext()
    {
        var perMinute = changesQuotas ? plan.Settings.QuotaChangesPerMinute : plan.Settings.AuthChangesPerMinute;
        var at = world.Now + 1 + _rng.Exponential(60_000_000 / perMinute);
        if (at < plan.Settings.SafetyPhase)
        {
            world.At(at, Act);
        }
    }

    private static IEnumerable<Command> Setup() =>
        Users.Append(AuthRole.Root).SelectMany(name => new AuthChange[]
        {
            new(AuthAction.AddUser) { User = name },
            new(AuthAction.AddRole) { Role = name },
            new(AuthAction.GrantRole) { User = name, Role = name },
            new(AuthAction.GrantPermission) { Role = name, Permission = AllKeys },
        });

    private void Act()
    {
        ScheduleNext();
        var node = _rng.Pick(nodes);
        if (node.PausedUntil > world.Now || node.Process is not { IsOpen: true } process
            || process.Kvorum.Status.ClusterVersion
                < (changesQuotas ? ClusterVersion.Quotas : ClusterVersion.Authentication))
        {
            return;
        }

        var auth = process.Kvorum.Auth;
        var isSetUp = auth.Users.Count() > Users.Length && auth.FindUser(AuthRole.Root) is { IsRoot: true };
        foreach (var command in changesQuotas ? [NextQuota()] : isSetUp ? [Next(auth)] : Setup())
        {
            new SimRequest(process, _ => { }).Begin(
                command with { Identity = new(AuthRole.Root, ulong.MaxValue) }, query: null, lease: 0, isLocal: false,
                TimeSpan.FromMicroseconds(plan.Settings.RequestTimeout));
        }

        process.AfterWork();
    }

    /// <summary>
    /// Generates a random quota change. The generated prefixes may overlap, and the limits are often below the current
    /// usage. A change that sets no limits removes the quota.
    /// </summary>
    private SetQuota NextQuota()
    {
        var key = _rng.Pick(_keys);
        return new SetQuota(_rng.Below(4) == 0
            ? new UserQuota(_rng.Pick(["", .. Users])) { LeasesMax = Limit(3), WorkMax = Limit(2_000) }
            : new PrefixQuota(key.AsMemory(0, _rng.Below(key.Length + 1)))
            {
                BytesMax = Limit(_rng.Pick([40, 400, 4_000])),
                KeysMax = Limit(8),
            });

        long? Limit(int max) => _rng.Below(2) == 0 ? null : _rng.Below(max + 1);
    }

    private Command Next(AuthState auth)
    {
        var user = _rng.Pick(Users);
        var role = _rng.Pick(Users);
        return _rng.Below(20) switch
        {
            _ when !auth.IsEnabled => new AuthChange(AuthAction.Enable),
            0 => new AuthChange(AuthAction.Disable),
            1 => new AuthChange(AuthAction.RevokeRole) { User = user, Role = role },
            < 4 => new AuthChange(AuthAction.GrantRole) { User = user, Role = role },
            < 6 => new TokenChange((TokenAction)_rng.Below(3), (uint)_rng.Below(4), world.Now, 2 * world.Now),
            < 12 when auth.FindRole(role) is { Permissions: [_, ..] held } =>
                new AuthChange(AuthAction.RevokePermission) { Role = role, Permission = _rng.Pick(held) },
            var draw => new AuthChange(AuthAction.GrantPermission)
            {
                Role = role,
                Permission = draw < 15
                    ? AllKeys
                    : new((KeyAccess)(1 + _rng.Below(3)), _rng.Pick(_keys), draw < 17 ? [] : _rng.Pick(_keys)),
            },
        };
    }
}
