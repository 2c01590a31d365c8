package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

var columns = []string{"USAGE_HOUR", "REGION_NUM", "INSTANCE_TYPE", "NORM_USAGE"}

// readRegions returns the names, the daily levels and the hours of all regions in a file.
func readRegions(ctx context.Context, path string) (names []string, regions [][]float64, hourly []hourlyDemand, _ error) {
	text, err := readData(ctx, path)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("%w; set GROWTH to the hourly CSV file of github.com/Snowflake-Labs/shavedice-dataset", err)
	}
	rows, err := csv.NewReader(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff")))).ReadAll()
	if err != nil || len(rows) < 2 || !slices.Equal(rows[0], columns) {
		return nil, nil, nil, errors.Join(fmt.Errorf("%s must have rows with the columns %v", path, columns), err)
	}

	hours := map[string]map[time.Time]float64{}
	for i, row := range rows[1:] {
		at, errTime := time.Parse(time.DateTime, row[0])
		demand, errDemand := strconv.ParseFloat(row[3], 64)
		if err := errors.Join(errTime, errDemand); err != nil {
			return nil, nil, nil, fmt.Errorf("%s, line %d: %w", path, i+2, err)
		}
		if hours[row[1]] == nil {
			hours[row[1]] = map[time.Time]float64{}
		}
		hours[row[1]][at] += demand
	}

	names = slices.Sorted(maps.Keys(hours))
	for _, name := range names {
		daily := listDailyLevels(hours[name])
		if len(daily) < firstDay+soonDays || findWeekLevel(daily, week) <= 0 {
			return nil, nil, nil, fmt.Errorf("region %s needs %d days, and demand in the first week", name, firstDay+soonDays)
		}
		regions = append(regions, daily)
		hourly = append(hourly, newHourlyDemand(hours[name]))
	}
	return names, regions, hourly, nil
}

func readData(ctx context.Context, path string) ([]byte, error) {
	found, _ := filepath.Glob(filepath.Join(path, "snowflake*.csv*")) // none, unless it is a directory
	if len(found) == 1 {
		path = found[0]
	}

	text, err := os.ReadFile(path)
	if err != nil || filepath.Ext(path) != ".xz" {
		return text, err
	}
	unpack := exec.CommandContext(ctx, "xz", "--decompress")
	unpack.Stdin, unpack.Stderr = bytes.NewReader(text), os.Stderr
	return unpack.Output()
}

// listDailyLevels returns the third busiest hour of each day.
func listDailyLevels(hours map[time.Time]float64) (daily []float64) {
	times := slices.SortedFunc(maps.Keys(hours), time.Time.Compare)
	for day := times[0]; day.Before(times[len(times)-1]); day = day.AddDate(0, 0, 1) {
		demand := make([]float64, 24)
		for hour := range demand {
			demand[hour] = hours[day.Add(time.Duration(hour)*time.Hour)]
		}
		slices.Sort(demand)
		daily = append(daily, demand[len(demand)-3])
	}
	return daily
}
