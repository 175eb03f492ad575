package mcp

import (
	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

type brokerLoad = ops.LoadRow

func loadsOfPlan(p *adminv1.Plan) []brokerLoad {
	return ops.LoadRows(p.GetBefore().GetBrokers(), p.GetAfter().GetBrokers())
}

func loadsOfForecast(f *adminv1.Forecast) []brokerLoad {
	return ops.LoadRows(f.GetBefore(), f.GetAfter())
}
