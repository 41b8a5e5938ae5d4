using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Rest;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>Whose end in Redis is put off when.</summary>
public sealed class LeasedKeysTests : IDisposable
{
    private readonly MachineKvorum _kvorum = new();
    private readonly TestClock _time = new(TimeSpan.FromDays(1));
    private readonly LeasedKeys _keys;

    public LeasedKeysTests() => _keys = new LeasedKeys(_kvorum, _time);

    [Fact]
    public async Task However_many_keys_there_are_each_has_its_turn_before_any_has_a_second_one()
    {
        for (var lease = 1; lease <= 3; lease++)
        {
            await GrantAsync(lease, seconds: 5);
            for (var i = 0; i < MirrorLimits.RenewedKeysMax + 1; i++)
            {
                _keys.Record(Bytes(string.Create(CultureInfo.InvariantCulture, $"{lease}/{i}")), lease);
            }
        }

        Assert.Empty(_keys.TakeDue());
        for (var round = 0; round < 3; round++)
        {
            _time.Advance(TimeSpan.FromSeconds(6));
            var taken = new List<string>();
            do
            {
                var due = _keys.TakeDue();
                Assert.InRange(due.Count, 1, MirrorLimits.RenewedKeysMax);
                Assert.All(due, next => Assert.Equal(15_000, next.Milliseconds));
                taken.AddRange(due.Select(next => Encoding.UTF8.GetString(next.Key)));
            }
            while (_keys.HasDue);

            Assert.Equal(3 * (MirrorLimits.RenewedKeysMax + 1), taken.Distinct().Count());
            Assert.Equal(taken.Distinct().Count(), taken.Count);
        }
    }

    [Fact]
    public async Task A_key_that_left_its_lease_while_it_waited_is_let_alone()
    {
        await GrantAsync(1, seconds: 5);
        for (var i = 0; i <= MirrorLimits.RenewedKeysMax; i++)
        {
            _keys.Record(Bytes(i.ToString("d6", CultureInfo.InvariantCulture)), lease: 1);
        }

        _time.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal(MirrorLimits.RenewedKeysMax, _keys.TakeDue().Count);
        Assert.True(_keys.HasDue);
        _keys.Record(Bytes(MirrorLimits.RenewedKeysMax.ToString("d6", CultureInfo.InvariantCulture)), lease: 0);
        Assert.Empty(_keys.TakeDue());
    }

    public void Dispose() => _kvorum.Dispose();

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private Task<CommandResult> GrantAsync(long lease, long seconds) => _kvorum.ProposeAsync(
        new LeaseGrant(lease, seconds), TimeSpan.Zero, TestContext.Current.CancellationToken);
}
