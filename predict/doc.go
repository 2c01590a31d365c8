// Package predict forecasts a series of demand samples. The forecast is a distribution:
// five quantiles for each of the next steps, and five for the peak over the whole
// horizon. The peak is calibrated on past peaks, because the quantiles of single steps do
// not tell that of their maximum.
//
// A Forecaster runs several forecasting methods side by side, its members: naive, simple
// exponential smoothing, damped trend, decaying histogram, theta, AR, ARIMA and, if
// configured, seasonal smoothing, similar days and a small LSTM. It scores each of them on
// what then happened, and combines those that beat naive. No single method wins on every
// series. Two corrections follow. The rise member raises the forecast at once when demand
// climbs, without waiting for losses. And conformal calibration keeps the quantiles at the
// coverage that they promise.
//
// Where forecasts reach over a whole season, the seasonal pattern dominates. There
// the members are naive, decaying histogram, similar days and the LSTM, and neither
// correction applies.
//
// Start with New, Forecaster.Observe and Forecaster.Forecast. HotSpots lists what is
// unusual about a series. Backtest scores the methods on a recorded one. The state
// survives a restart through MarshalBinary.
//
// Quantiles give probabilities and expected values. RunningSum adds up several series, such as the
// VMs of a host, and Sum does so in one call.
//
// Samples arrive once for each Config.Interval. A step is the mean of the samples in one
// Config.Step. A missing sample is NaN and stays missing: it never counts as zero demand.
//
// The package is pure: it has no clock, random source, file, goroutine or logger. The
// same samples give the same forecast, bit for bit. A Forecaster must not be used by two
// goroutines at a time; different forecasters share nothing. Memory is bounded by the
// configuration. The package must not import bpf, planner, mesh or agent.
package predict
