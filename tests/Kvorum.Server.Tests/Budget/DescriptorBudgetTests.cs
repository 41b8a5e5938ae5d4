using System.Runtime.InteropServices;
using Kvorum.Server.Health;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.Server.Tests.Budget;

/// <summary>Who gets a descriptor, in a table that hands out the lowest free number as a kernel does.</summary>
public sealed class DescriptorBudgetTests
{
    private const int Spare = DescriptorBudget.SpareMax;

    private readonly Dictionary<int, SafeHandle> _open = [];
    private int? _limit = 1_024;

    [Theory]
    [InlineData(30, 0)]
    [InlineData(30, 128)]
    [InlineData(700, 0)]
    public void Connections_leave_descriptors_to_files_and_clients_leave_some_to_peers(int files, int engineFiles)
    {
        var budget = Start(files, engineFiles);
        var room = 1_024 - files - engineFiles - Spare;

        Assert.Equal(room, budget.Measure());
        Assert.Equal((room, Spare / 2), (Flood(budget, isPeer: false), Flood(budget, isPeer: true)));
        Assert.Equal((Spare / 2) + engineFiles, 1_024 - _open.Count);
        Assert.Contains("limit of 1024 open files", budget.Shortage);
    }

    [Fact]
    public void A_flood_on_the_peer_port_takes_no_more_room_from_clients_than_the_members_could()
    {
        var budget = Start(files: 30);
        var room = budget.Measure();
        Flood(budget, isPeer: true);
        Assert.Equal(room - ServerLimits.MembersMax, budget.Measure());
    }

    [Fact]
    public void Connections_that_have_ended_take_no_room_even_if_a_file_has_their_number()
    {
        var budget = Start(files: 30);
        var room = Flood(budget, isPeer: false);
        Open(); // A file far above the others.
        Array.ForEach([.. _open.Keys.Where(number => number is >= 30 and < 900)], Close);
        Open();

        Assert.Equal(room - 2, budget.Measure());
        Assert.Equal(870 - 2, Flood(budget, isPeer: false));
    }

    [Theory]
    [InlineData(4_096)]
    [InlineData(null)]
    public void A_limit_that_is_raised_or_absent_refuses_nobody(int? limit)
    {
        var budget = Start(files: 30);
        _limit = limit;
        Assert.Equal(1_100, Flood(budget, isPeer: false));
        Assert.False(budget.IsTight);
    }

    [Fact]
    public void A_limit_is_reported_only_when_it_is_near()
    {
        Assert.Null(LimitFindings.OfConnections("n1", 809, 900, 1_024));
        Assert.Contains("open files", LimitFindings.OfConnections("n1", 810, 900, 1_024)?.What);
        Assert.DoesNotContain("open files", LimitFindings.OfConnections("n1", 18_000, 19_000, null)!.What);
        Assert.Null(LimitFindings.OfInodes("n1", null) ?? LimitFindings.OfInodes("n1", 100));
        Assert.Equal("few-inodes", LimitFindings.OfInodes("n1", 99)?.Code);
    }

    private DescriptorBudget Start(int files, int engineFiles = 0)
    {
        for (var i = 0; i < files; i++)
        {
            Open();
        }

        var budget = new DescriptorBudget(() => _limit, _open.ContainsKey, engineFiles);
        budget.Measure();
        return budget;
    }

    /// <returns>How many of 1,100 connections were admitted.</returns>
    private int Flood(DescriptorBudget budget, bool isPeer) => Enumerable.Range(0, 1_100).Count(_ =>
    {
        var number = Open();
        var isAdmitted = budget.TryAdmit(_open[number], isPeer);
        if (!isAdmitted)
        {
            Close(number);
        }

        return isAdmitted;
    });

    private int Open()
    {
        var number = Enumerable.Range(0, int.MaxValue).First(number => !_open.ContainsKey(number));
        _open[number] = new SafeFileHandle(number, ownsHandle: false);
        return number;
    }

    private void Close(int number)
    {
        _open[number].Dispose();
        _open.Remove(number);
    }
}
